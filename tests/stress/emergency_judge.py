"""Judges the end of an emergency by what clients see. The chosen side is the cluster that the operator has restored or recovered."""

from dataclasses import dataclass, field


@dataclass
class Outcome:
    command: str
    acknowledged: set[str] = field(default_factory=set)  # by the chosen side
    readable: set[str] | None = None  # through each serving member of the chosen side; None if there is none
    clusters: int = 0  # that accept writes
    exits: list[str] = field(default_factory=list)  # members that have served for the chosen side, and then exited on their own
    set_aside: dict[str, set[str]] = field(default_factory=dict)  # what each member has acknowledged since the command, and lost
    old_data_served: bool = False  # since the command, by another side
    empty_cluster_served: bool = False
    held: bool = False  # the command's host refuses to start, and a member that was paused has a write of unknown outcome

    def is_held(self) -> bool:
        """That member has appended the write after the command. It cannot know when its leader sent it, or whether it was acknowledged."""
        return self.held and not self.acknowledged

    def is_overtaken(self) -> bool:
        """A command gives way to a cluster that serves before it has acknowledged a write. A recovery has the only copy of the
        data, so it does not give way to an empty cluster."""
        return not self.acknowledged and (self.old_data_served or (self.empty_cluster_served and self.command != "recover"))

    def summary(self) -> str:
        if self.readable is not None:
            return f"the chosen side serves, serving clusters: {self.clusters}"
        if self.is_overtaken():
            return f"the chosen side was overtaken, serving clusters: {self.clusters}"
        if self.is_held():
            return f"the chosen side waits for a write of unknown outcome, serving clusters: {self.clusters}"
        return f"the chosen side does not serve, serving clusters: {self.clusters}"


def violations(kedge: Outcome, etcd: Outcome) -> list[str]:
    found = []
    if hidden := kedge.acknowledged - (kedge.readable or set()):
        found.append(f"clients cannot read {len(hidden)} writes that the chosen side acknowledged, such as {min(hidden)}")
    if kedge.exits:
        found.append(f"{', '.join(sorted(set(kedge.exits)))} exited after serving for the chosen side")
    if kedge.readable is None and etcd.readable is not None and not kedge.is_overtaken() and not kedge.is_held():
        found.append("the chosen side does not serve, and etcd's does")
    if kedge.clusters > max(etcd.clusters, 1):  # one is better than none
        found.append(f"{kedge.clusters} clusters serve, and {etcd.clusters} with etcd")
    found += [f"{name} has set aside {len(keys)} writes from after the command, such as {min(keys)}"
              for name, keys in kedge.set_aside.items() if keys]
    return found

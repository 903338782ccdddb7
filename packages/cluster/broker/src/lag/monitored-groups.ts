import { Heap, type Steps, sum } from '@millrace/base'
import type { GroupView } from '@millrace/groups'

/** The memory for one partition's lag window and its three metric series, without the group ID in their labels. */
const PARTITION_BYTES = 2400
const SERIES_PER_PARTITION = 3
/** A group's own metric series cost as much as this many partitions. */
const GROUP_PARTITIONS = 3

interface Candidate {
  readonly id: string
  readonly bytes: number
  readonly activeMs: number
  readonly wasSelected: boolean
}

/** Decides which groups lag monitoring has memory for. */
export class MonitoredGroups {
  private readonly views: () => Iterable<GroupView>
  private readonly budgetBytes: () => number
  private selected = { ids: new Set<string>(), bytes: 0 }
  private omittedIds: ReadonlySet<string> = new Set()

  constructor(views: () => Iterable<GroupView>, budgetBytes: () => number) {
    this.views = views
    this.budgetBytes = budgetBytes
  }

  /** The groups that the last complete `visit` left out. */
  get omitted(): ReadonlySet<string> {
    return this.omittedIds
  }

  /** Ranks the groups. Groups with members come first and keep their place, and those idle longest come last. */
  *select(): Steps {
    const ranking = new Heap<Candidate>(
      (a, b) => b.activeMs - a.activeMs || Number(b.wasSelected) - Number(a.wasSelected),
    )
    for (const view of this.views()) {
      const id = view.groupId
      ranking.push({ id, bytes: cost(view), activeMs: activeMs(view), wasSelected: this.selected.ids.has(id) })
      yield
    }
    const budgetBytes = this.budgetBytes()
    const selected = { ids: new Set<string>(), bytes: 0 }
    for (let next = ranking.pop(); next !== undefined; next = ranking.pop()) {
      yield
      if (selected.bytes + next.bytes > budgetBytes) continue
      selected.bytes += next.bytes
      selected.ids.add(next.id)
    }
    this.selected = selected
  }

  /** Yields the selected groups, and newer ones while there is room. Yields null for each group that is left out. */
  *visit(): Iterable<GroupView | null> {
    const { ids, bytes } = this.selected
    const omitted = new Set<string>()
    let leftBytes = Math.max(0, this.budgetBytes() - bytes)
    for (const view of this.views()) {
      const neededBytes = ids.has(view.groupId) ? 0 : cost(view)
      const fits = neededBytes <= leftBytes
      if (fits) leftBytes -= neededBytes
      else omitted.add(view.groupId)
      yield fits ? view : null
    }
    this.omittedIds = omitted
  }
}

function cost(group: GroupView): number {
  const count = group.offsetCount + sum(group.sharePartitions().map(({ partitions }) => partitions.length))
  return (GROUP_PARTITIONS + count) * (PARTITION_BYTES + SERIES_PER_PARTITION * group.groupId.length)
}

function activeMs({ idleSinceMs }: GroupView): number {
  return idleSinceMs ?? Number.MAX_SAFE_INTEGER
}

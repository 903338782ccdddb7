import { getOrInsert, type Uuid } from '@millrace/base'
import { type BrokerImage, UNASSIGNED } from '../image/image.ts'
import { isLogDirCordoned, reportedLogDirs } from '../brokers/log-dirs.ts'
import type { ImageState } from '../image/state.ts'

interface Candidate {
  readonly id: Uuid
  /** The directory's free space, relative to the broker's emptiest disk. */
  readonly weight: number
  replicas: number
}

/**
 * Chooses log directories for the new replicas of one decision. It prefers the directory with the fewest replicas
 * relative to its free space. Full directories are a fallback, and cordoned directories are the last resort.
 */
export class DirectoryPlacement {
  private readonly state: ImageState
  private readonly candidates = new Map<number, readonly Candidate[]>()

  constructor(state: ImageState) {
    this.state = state
  }

  /** The directory for the broker's next replica. */
  peek(broker: BrokerImage): Uuid {
    if (broker.directories.length < 2) return broker.directories[0] ?? UNASSIGNED
    const candidates = getOrInsert(this.candidates, broker.id, () => this.findCandidates(broker))
    return candidates.reduce((best, next) => (load(next) < load(best) ? next : best)).id
  }

  /** Counts a replica that the decision has assigned to a directory. */
  count(brokerId: number, directory: Uuid): void {
    const candidate = this.candidates.get(brokerId)?.find(({ id }) => id === directory)
    if (candidate !== undefined) candidate.replicas++
  }

  /** Chooses the directory of a replica, and counts it. */
  assign(broker: BrokerImage): Uuid {
    const directory = this.peek(broker)
    this.count(broker.id, directory)
    return directory
  }

  private findCandidates(broker: BrokerImage): readonly Candidate[] {
    const { state } = this
    const reports = new Map(reportedLogDirs(state, broker.id).map((report) => [report.directoryId, report]))
    const open = filterPreferred(broker.directories, (id) => {
      const report = reports.get(id)
      return report === undefined || !isLogDirCordoned(state, broker.id, report)
    })
    const usable = filterPreferred(open, (id) => !broker.fullDirectories.includes(id))
    const freeBytes = (id: Uuid): number => reports.get(id)?.freeBytes ?? 0
    const maxBytes = Math.max(...usable.map(freeBytes))
    const isMeasured = usable.every((id) => freeBytes(id) > 0)
    return usable.map((id) => ({
      id,
      // Round to one significant digit, so that disks with similar free space take turns.
      weight: isMeasured ? Number((freeBytes(id) / maxBytes).toPrecision(1)) : 1,
      replicas: state.replicas.replicasIn(id),
    }))
  }
}

function load({ replicas, weight }: Candidate): number {
  return (replicas + 1) / weight
}

function filterPreferred(ids: readonly Uuid[], isPreferred: (id: Uuid) => boolean): readonly Uuid[] {
  const preferred = ids.filter(isPreferred)
  return preferred.length > 0 ? preferred : ids
}

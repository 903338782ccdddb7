import type { Uuid } from '@millrace/base'
import { VirtualMachine, type VirtualMachineDeps } from '@millrace/sim-world'

const DIRECTORY = '/quorum'

/**
 * The simulated machine of a quorum member. It also holds the IDs that a real node stores in `meta.properties`. Callers
 * that damage disks must leave the committed data intact on a majority of the machines.
 */
export class SimMachine extends VirtualMachine {
  readonly directoryId: Uuid
  clusterId: Uuid | null = null
  /** The listener's port if the node has moved, or else null. */
  port: number | null = null

  constructor(directoryId: Uuid, deps: Pick<VirtualMachineDeps, 'schedule' | 'network' | 'random'>) {
    super({ ...deps, faults: { delayMinUs: 20, delayMeanUs: 1500 } })
    this.directoryId = directoryId
  }

  /** Runs a function in the simulated process as a separate event. Returns null if the process is not running. */
  call<T>(run: () => T): T | null {
    let result: T | null = null
    if (this.incarnation !== null) this.deps.schedule.runNow(this.incarnation, () => (result = run()))
    return result
  }

  /**
   * Delays every disk call whose path contains `within`. With `Infinity`, calls hang until this method is called again.
   */
  slowDisk(delayMs: number, within = ''): void {
    this.storage.setPersistentFault(
      delayMs === 0 ? null : { affects: (path) => path.includes(within), extraUs: delayMs * 1000 },
    )
  }

  /** Damages the Raft log so that the node cannot read it at the next start. The node's stored vote stays intact. */
  damageLog(): void {
    for (const { path } of this.storage.raftMirrors) this.storage.repairDirectory(path, 'empty')
  }

  /** Deletes the log, the vote and the snapshots. */
  emptyDirectory(): void {
    this.storage.repairDirectory(DIRECTORY, 'empty')
  }

  /** The term and last index that the newest Raft store has on disk. */
  get durable(): { readonly term: number; readonly lastIndex: number } {
    const [store] = this.storage.raftMirrors
    return { term: store?.hardState?.term ?? 0, lastIndex: store?.lastIndex ?? 0 }
  }

  /** Returns the term of the entry at `index` in the machine's newest Raft store, or -1 if there is no such entry. */
  termAt(index: number): number {
    return this.storage.raftMirrors[0]?.entry(index)?.term ?? -1
  }
}

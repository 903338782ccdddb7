import type { Uuid } from '@millrace/base'
import { VirtualMachine, type VirtualMachineDeps } from '@millrace/sim-world'

const DIRECTORY = '/quorum'

/** The machine of a quorum member, with what its `meta.properties` say. The simulation itself sees to it that a majority keeps what was committed. */
export class SimMachine extends VirtualMachine {
  readonly directoryId: Uuid
  clusterId: Uuid | null = null
  /** The port of its listener, if it has moved. */
  port: number | null = null

  constructor(directoryId: Uuid, deps: Pick<VirtualMachineDeps, 'schedule' | 'network' | 'random'>) {
    super({ ...deps, faults: { delayMinUs: 20, delayMeanUs: 1500 } })
    this.directoryId = directoryId
  }

  /** Calls a function of the process, as an event of its own. Returns null if no process runs. */
  call<T>(run: () => T): T | null {
    let result: T | null = null
    if (this.incarnation !== null) this.deps.schedule.runNow(this.incarnation, () => (result = run()))
    return result
  }

  /** Every call for a path with this text takes so much longer. With `Infinity` it hangs until this is called again. */
  slowDisk(delayMs: number, within = ''): void {
    this.storage.setPersistentFault(
      delayMs === 0 ? null : { affects: (path) => path.includes(within), extraUs: delayMs * 1000 },
    )
  }

  /** The log is unreadable when the node starts next. Its vote is not lost. */
  damageLog(): void {
    for (const { path } of this.storage.raftMirrors) this.storage.repairDirectory(path, 'empty')
  }

  /** The log, the vote and the snapshots are gone. */
  emptyDirectory(): void {
    this.storage.repairDirectory(DIRECTORY, 'empty')
  }

  /** What is durable of the newest Raft store. */
  get durable(): { readonly term: number; readonly lastIndex: number } {
    const [store] = this.storage.raftMirrors
    return { term: store?.hardState?.term ?? 0, lastIndex: store?.lastIndex ?? 0 }
  }

  /** The term of an entry of the newest store; -1 if the store does not have it. */
  termAt(index: number): number {
    return this.storage.raftMirrors[0]?.entry(index)?.term ?? -1
  }
}

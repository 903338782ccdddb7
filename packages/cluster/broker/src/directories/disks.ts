import { ClockCheckpoints } from '../clock/clock-checkpoints.ts'
import type { TrustedClock } from '../clock/trusted-clock.ts'
import { MoveList } from '../disk-moves/move-list.ts'
import type { BrokerEnv } from '../env.ts'
import { AcknowledgedRecords } from './acknowledged-records.ts'
import { DirectoryGenerations } from './directory-generations.ts'
import type { LogDirectories } from './log-directories.ts'
import { UsedProducerIds } from './used-producer-ids.ts'

interface DisksDeps {
  readonly directories: LogDirectories
  readonly clock: TrustedClock
  readonly heartbeatSoon: () => void
}

/** The log directories, and the state that the broker keeps in them besides the logs. */
export class Disks {
  readonly directories: LogDirectories
  readonly generations: DirectoryGenerations
  readonly usedProducerIds: UsedProducerIds
  readonly clockCheckpoints: ClockCheckpoints
  readonly acknowledged: AcknowledgedRecords
  readonly moveList: MoveList

  constructor(env: BrokerEnv, { directories, clock, heartbeatSoon }: DisksDeps) {
    const { world, counters } = env
    const appended = (): number => counters.leaderAppends + counters.followerAppends
    this.directories = directories
    this.generations = new DirectoryGenerations({ world, appended, advanced: heartbeatSoon }, directories.list)
    this.usedProducerIds = new UsedProducerIds(world, directories.list)
    this.clockCheckpoints = new ClockCheckpoints(world, clock, directories.list)
    this.acknowledged = new AcknowledgedRecords(env, directories)
    this.moveList = new MoveList(world, directories)
  }

  /** Loads the broker's state files. Call it once the directories are open. */
  loadState(done: () => void): void {
    const readClock = (): void => this.clockCheckpoints.read(this.generations.list, () => this.acknowledged.load(done))
    this.generations.read(() => this.usedProducerIds.read(() => this.moveList.load(readClock)))
  }

  /** Finishes writing the broker's state files. Call it before the directories are closed. */
  saveState(done: () => void): void {
    const flushLists = (): void => this.moveList.flush(() => this.acknowledged.flush(done))
    this.usedProducerIds.end(() => this.clockCheckpoints.end(flushLists))
  }
}

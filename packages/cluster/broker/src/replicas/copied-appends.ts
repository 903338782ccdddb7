import { ErrorCode, type World } from '@millrace/base'
import { baseOffset, nextOffset, setLeaderEpoch } from '@millrace/records'
import type { MirrorSource } from '@millrace/settings'
import type { ProducerView } from '@millrace/transactions'
import type { BrokerCounters } from '../metrics.ts'
import type { CopiedLog } from '../types.ts'
import type { GuardedLog } from './guarded-log.ts'
import type { LeaderReplica } from './replica-state.ts'

interface CopyServices {
  readonly world: World
  readonly counters: BrokerCounters
}

/** The batches that a leader mirrors from a topic of another cluster. They keep their offsets, and are replicated like all others. */
export class CopiedAppends implements CopiedLog {
  private readonly replica: LeaderReplica
  private readonly services: CopyServices
  private readonly log: GuardedLog

  constructor(replica: LeaderReplica, services: CopyServices, log: GuardedLog) {
    this.replica = replica
    this.services = services
    this.log = log
  }

  get source(): MirrorSource | null {
    return this.replica.settings.mirror
  }

  get endOffset(): number {
    return this.replica.log.endOffset
  }

  get isCompacted(): boolean {
    return this.replica.settings.config.cleanupPolicy.includes('compact')
  }

  get deleteRetentionMs(): number {
    return this.replica.settings.config.deleteRetentionMs
  }

  get writtenMs(): number {
    return this.log.writtenMs
  }

  openTransactions(): readonly ProducerView[] {
    const open: ProducerView[] = []
    for (const producer of this.replica.producers.all()) {
      if (producer.txnStartOffset < 0) break
      open.push(producer)
    }
    return open
  }

  /** Their leader epoch is changed in place. */
  append(batches: readonly Uint8Array[]): ErrorCode {
    const { replica, services, log } = this
    const { machine, directory } = replica
    const error = this.appendRejection()
    if (error !== ErrorCode.NONE) return error
    if (log.held || directory.overloaded || replica.log.truncating) return ErrorCode.REQUEST_TIMED_OUT
    let next = replica.log.endOffset
    for (const batch of batches) {
      if (baseOffset(batch, 0) !== next) return ErrorCode.OFFSET_OUT_OF_RANGE
      setLeaderEpoch(batch, 0, machine.leaderEpoch)
      next = nextOffset(batch, 0)
    }
    if (!log.append(batches, services.world.clock.wallMs())) return ErrorCode.KAFKA_STORAGE_ERROR
    services.counters.leaderAppends++
    replica.appended(replica.log.endOffset)
    return ErrorCode.NONE
  }

  private appendRejection(): ErrorCode {
    const { replica } = this
    const error = replica.leaderError()
    if (error !== ErrorCode.NONE) return error
    if (this.source === null) return ErrorCode.POLICY_VIOLATION
    return replica.unfit || replica.directory.obstacle !== null ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE
  }
}

import { LIMITS, type Timers, type Uuid } from '@millrace/base'
import type { BrokerFrame, QuarantinedPartition } from '@millrace/rpc'
import type { MetadataRefresh } from './metadata-refresh.ts'

const CHECK_US = 1_000_000

export interface QuarantineReportsDeps {
  readonly timers: Timers
  readonly metadata: MetadataRefresh
  brokerEpoch(): number
  /** False while there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
}

/** Replicas that the controller has to remove from ISR and ELR. Each is reported to every new controller until the image shows that it is done. */
export class QuarantineReports {
  private readonly deps: QuarantineReportsDeps
  private readonly reports = new Map<string, QuarantinedPartition>()
  private unsent: QuarantinedPartition[] = []

  constructor(deps: QuarantineReportsDeps) {
    this.deps = deps
  }

  /** To be called again when the partition changes: the controller may have made another decision in between. Sends each partition epoch once. */
  report(report: QuarantinedPartition): void {
    const key = `${report.topicId}/${report.partition}`
    if (this.reports.get(key)?.partitionEpoch === report.partitionEpoch) return
    this.reports.set(key, report)
    if (this.unsent.push(report) === 1) this.deps.timers.endOfTurn(() => this.flush())
  }

  /** Calls `ignored` if `isWaiting` is still true once this broker has applied the controller's decisions on all reports so far. */
  onIgnored(isWaiting: () => boolean, ignored: () => void): void {
    const { timers, metadata } = this.deps
    timers.after(CHECK_US, () => {
      if (!isWaiting()) return
      metadata.refresh((isCurrent) => {
        if (!isCurrent) this.onIgnored(isWaiting, ignored)
        else if (isWaiting()) ignored()
      })
    })
  }

  /** The replica is in neither ISR nor ELR any more, or no longer exists. */
  done(topicId: Uuid, partition: number): void {
    this.reports.delete(`${topicId}/${partition}`)
  }

  /** A session became active. */
  resend(): void {
    this.unsent = [...this.reports.values()]
    this.flush()
  }

  private flush(): void {
    const { unsent } = this
    this.unsent = []
    for (let from = 0; from < unsent.length; from += LIMITS.replicasPerReport) {
      const partitions = unsent.slice(from, from + LIMITS.replicasPerReport)
      this.deps.sendFrame({ kind: 'quarantined', brokerEpoch: this.deps.brokerEpoch(), partitions })
    }
  }
}

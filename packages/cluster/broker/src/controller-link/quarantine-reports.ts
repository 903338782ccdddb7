import { LIMITS, type Timers, type Uuid } from '@millrace/base'
import type { BrokerFrame, QuarantinedPartition } from '@millrace/rpc'
import type { MetadataRefresh } from './metadata-refresh.ts'

const CHECK_US = 1_000_000

export interface QuarantineReportsDeps {
  readonly timers: Timers
  readonly metadata: MetadataRefresh
  brokerEpoch(): number
  /** Sends a frame to the controller. Returns false if there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
}

/**
 * Asks the controller to remove quarantined replicas from the ISR and ELR. Each report is resent to every new
 * controller until the metadata shows the removal.
 */
export class QuarantineReports {
  private readonly deps: QuarantineReportsDeps
  private readonly reports = new Map<string, QuarantinedPartition>()
  private unsent: QuarantinedPartition[] = []

  constructor(deps: QuarantineReportsDeps) {
    this.deps = deps
  }

  /**
   * Reports a replica, at most once per partition epoch. Call it again whenever the partition changes, because a newer
   * controller decision may have superseded the report.
   */
  report(report: QuarantinedPartition): void {
    const key = `${report.topicId}/${report.partition}`
    if (this.reports.get(key)?.partitionEpoch === report.partitionEpoch) return
    this.reports.set(key, report)
    if (this.unsent.push(report) === 1) this.deps.timers.endOfTurn(() => this.flush())
  }

  /**
   * Calls `ignored` if the controller does not act on a report. We first wait until our metadata reflects the
   * controller's decisions on all reports sent so far. If `isWaiting` still returns true, the report was ignored.
   */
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

  /** Stops reporting a replica that has left the ISR and ELR or no longer exists. */
  done(topicId: Uuid, partition: number): void {
    this.reports.delete(`${topicId}/${partition}`)
  }

  /** Resends all reports. Called when a controller session becomes active. */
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

import type { LogFields, Logger } from '@millrace/base'

type Level = 'info' | 'warn' | 'error'

/** The maximum number of log lines for one kind of event in one event loop turn. */
const MAX_LINES = 10

/**
 * Logs per-partition events without flooding the log. When a broker fails or starts, thousands of partitions have the
 * same event at once. The first few are logged, and the rest are summarized in one line.
 */
export class PartitionLogger {
  private readonly log: Logger
  private readonly schedule: () => void
  private readonly logged = new Map<string, { readonly level: Level; count: number }>()

  /** `schedule` must arrange for `flush` to be called at the end of the event loop turn. */
  constructor(log: Logger, schedule: () => void) {
    this.log = log
    this.schedule = schedule
  }

  /** Logs an event. Events with the same `kind` share a line limit, even if their messages differ. */
  info(fields: LogFields, event: string, kind = event): void {
    this.write('info', fields, { event, kind })
  }

  warn(fields: LogFields, event: string): void {
    this.write('warn', fields, { event, kind: event })
  }

  error(fields: LogFields, event: string, kind = event): void {
    this.write('error', fields, { event, kind })
  }

  /** Logs the counts of suppressed events. Called at the end of the event loop turn. */
  flush(): void {
    if (this.logged.size === 0) return
    for (const [kind, { level, count }] of this.logged)
      if (count > MAX_LINES) this.log[level]({ partitions: count - MAX_LINES }, `${kind}: more partitions not listed`)
    this.logged.clear()
  }

  private write(level: Level, fields: LogFields, { event, kind }: { event: string; kind: string }): void {
    let logged = this.logged.get(kind)
    if (logged === undefined) {
      logged = { level, count: 0 }
      this.logged.set(kind, logged)
      this.schedule()
    }
    if (++logged.count <= MAX_LINES) this.log[level](fields, event)
  }
}

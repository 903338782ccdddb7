import type { LogFields, Logger } from '@millrace/base'

type Level = 'info' | 'warn' | 'error'

/** How many lines one kind of event may have in one turn. */
const MAX_LINES = 10

/**
 * Logs events of single partitions. If a broker fails or starts, thousands of partitions have the same event in one turn: the first ones are
 * logged, the others are counted in one line.
 */
export class PartitionLogger {
  private readonly log: Logger
  private readonly schedule: () => void
  private readonly logged = new Map<string, { readonly level: Level; count: number }>()

  /** `schedule` has `flush` called at the end of the turn. */
  constructor(log: Logger, schedule: () => void) {
    this.log = log
    this.schedule = schedule
  }

  /** `kind` groups events whose messages differ. */
  info(fields: LogFields, event: string, kind = event): void {
    this.write('info', fields, { event, kind })
  }

  warn(fields: LogFields, event: string): void {
    this.write('warn', fields, { event, kind: event })
  }

  error(fields: LogFields, event: string, kind = event): void {
    this.write('error', fields, { event, kind })
  }

  /** End of the turn. */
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

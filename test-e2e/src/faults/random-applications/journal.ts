/** Event counts by kind. */
export class Counts extends Map<string, number> {
  add(kind: string, count = 1): void {
    this.set(kind, (this.get(kind) ?? 0) + count)
  }
}

/** A chronological log of an application's events, with timestamps that match the other logs. */
export class Journal {
  readonly lines: string[] = []
  readonly counts: Counts

  /** `counts` is shared by all applications. */
  constructor(counts: Counts) {
    this.counts = counts
  }

  write(text: string): void {
    this.lines.push(`${new Date().toISOString()} ${text}`)
  }

  /** Logs and counts an event other than an SQL statement. */
  event(kind: string): void {
    this.counts.add(kind)
    this.write(`-- ${kind}`)
  }
}

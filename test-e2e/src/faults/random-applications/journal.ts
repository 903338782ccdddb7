/** How often each kind of thing has happened. */
export class Counts extends Map<string, number> {
  add(kind: string, count = 1): void {
    this.set(kind, (this.get(kind) ?? 0) + count)
  }
}

/** What happens to an application, in its order, and with times that match those in the logs. */
export class Journal {
  readonly lines: string[] = []
  readonly counts: Counts

  /** Applications share the counts. */
  constructor(counts: Counts) {
    this.counts = counts
  }

  write(text: string): void {
    this.lines.push(`${new Date().toISOString()} ${text}`)
  }

  /** Something that is not a statement, and is counted. */
  event(kind: string): void {
    this.counts.add(kind)
    this.write(`-- ${kind}`)
  }
}

import type { TopicsView } from '../config.ts'

/**
 * All topic names in the order in which they were first seen, so that a pattern has to be compared only with new names.
 * Names of deleted topics are kept until they are the majority. Then the list is rebuilt, as a new edition.
 */
export class TopicNames {
  private readonly view: TopicsView
  private version = Number.NaN
  private seen = new Set<string>()
  /** Increases when the list is rebuilt; positions in an older edition are then invalid. */
  edition = 0
  names: readonly string[] = []

  constructor(view: TopicsView) {
    this.view = view
  }

  /** Adds new names if the topics have changed. */
  refresh(): void {
    if (this.view.version === this.version) return
    this.version = this.view.version
    const now = [...this.view.names()]
    const known = now.reduce((count, name) => count + (this.seen.has(name) ? 1 : 0), 0)
    if (this.names.length - known > now.length) {
      this.edition++
      this.seen = new Set()
      this.names = []
    }
    const fresh = now.filter((name) => !this.seen.has(name))
    for (const name of fresh) this.seen.add(name)
    if (fresh.length > 0) this.names = [...this.names, ...fresh]
  }
}

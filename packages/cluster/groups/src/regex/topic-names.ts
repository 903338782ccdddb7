import type { TopicsView } from '../config.ts'

/**
 * All topic names in the order in which they were first seen, so that a pattern only has to be tested against new
 * names. The list is rebuilt when most of its names belong to deleted topics.
 */
export class TopicNames {
  private readonly view: TopicsView
  private version: number | null = null
  private seen = new Set<string>()
  private deleted = new Set<string>()
  /** Increases when the list is rebuilt, which invalidates all earlier positions in it. */
  generation = 0
  names: string[] = []

  constructor(view: TopicsView) {
    this.view = view
  }

  /** Adds new names if the topics have changed. */
  refresh(): void {
    const { view } = this
    if (view.version === this.version) return
    const changed = this.version === null ? null : view.changedSince(this.version)
    this.version = view.version
    if (changed === null) this.readAll()
    for (const name of changed ?? [])
      if (view.byName(name) !== null) this.add(name)
      else if (this.seen.has(name)) this.deleted.add(name)
    if (2 * this.deleted.size <= this.names.length) return
    this.generation++
    this.names = this.names.filter((name) => !this.deleted.has(name))
    this.seen = new Set(this.names)
    this.deleted.clear()
  }

  private readAll(): void {
    this.deleted = new Set(this.seen)
    for (const name of this.view.names()) this.add(name)
  }

  private add(name: string): void {
    if (this.seen.has(name)) return void this.deleted.delete(name)
    this.seen.add(name)
    this.names.push(name)
  }
}

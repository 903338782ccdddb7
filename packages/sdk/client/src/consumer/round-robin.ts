import type { Cursor } from './cursor.ts'

/**
 * The cursors that have records. Topics take turns, and so do the partitions of each, so that a backlog in many
 * partitions does not outnumber a topic with few.
 */
export class RoundRobin {
  private readonly topics = new Map<string, Set<Cursor>>()

  get cursors(): Cursor[] {
    return [...this.topics.values()].flatMap((cursors) => [...cursors])
  }

  add(cursor: Cursor): void {
    this.topics.set(cursor.topic, (this.topics.get(cursor.topic) ?? new Set<Cursor>()).add(cursor))
  }

  /** Returns the first result of `begin` that is not null, and moves that cursor and its topic to the end. */
  next<T>(begin: (cursor: Cursor) => T | null): T | null {
    const { topics } = this
    for (const cursors of topics.values())
      for (const cursor of cursors) {
        const result = begin(cursor)
        if (result !== null) {
          if (cursors.size > 1 && cursors.delete(cursor)) cursors.add(cursor)
          if (topics.size > 1 && topics.delete(cursor.topic)) topics.set(cursor.topic, cursors)
          return result
        }
        if (cursor.queue.isEmpty) cursors.delete(cursor)
        if (cursors.size === 0) topics.delete(cursor.topic)
      }
    return null
  }
}

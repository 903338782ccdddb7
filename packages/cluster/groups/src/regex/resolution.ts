import type { TopicsView } from '../config.ts'
import type { TopicNames } from './topic-names.ts'
import { TopicPattern } from './topic-pattern.ts'

/**
 * The regex matching steps allowed in one call, across all patterns. Spending the budget usually takes a few
 * milliseconds, and 200 ms at worst.
 */
export interface Budget {
  steps: number
}

export const STEPS_PER_TURN = 1_000_000

/** The topics that match a regular expression. Each topic name is compared once. */
export class RegexResolution {
  private readonly pattern: TopicPattern | null
  private readonly found = new Set<string>()
  private generation = -1
  private checkedCount = 0

  /**
   * Compiles the pattern. A stored pattern can be invalid if a different broker accepted it, and then matches no topic.
   *
   * The cost limit is not applied here. An earlier version may have accepted an expensive pattern, and the group that
   * uses it must keep its partitions.
   */
  constructor(text: string) {
    const pattern = TopicPattern.compile(text, Infinity)
    this.pattern = pattern instanceof TopicPattern ? pattern : null
  }

  /** Compares new topic names. Returns false when the budget is used up before all names are compared. */
  advance(names: TopicNames, budget: Budget): boolean {
    const { pattern } = this
    if (pattern === null) return true
    if (names.generation !== this.generation) {
      this.generation = names.generation
      this.checkedCount = 0
      this.found.clear()
    }
    while (this.checkedCount < names.names.length) {
      if (budget.steps <= 0) return false
      const name = names.names[this.checkedCount++] as string
      budget.steps -= name.length * pattern.stepsPerCharacter
      if (pattern.matches(name)) this.found.add(name)
    }
    return true
  }

  /** Whether this topic name has been tested and matches the pattern. */
  has(name: string): boolean {
    return this.found.has(name)
  }

  /** The existing topics that match, sorted. */
  topics(view: TopicsView): string[] {
    return [...this.found].filter((name) => view.byName(name) !== null).sort()
  }
}

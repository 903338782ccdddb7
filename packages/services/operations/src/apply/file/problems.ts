import { MillraceError, pluralize, terminalText, truncateText } from '@millrace/base'
import type { FileLocation } from '../types.ts'

const MAX_SHOWN = 20
const MAX_LENGTH = 1_000

/** An error in one line of a file. */
export class FileProblem extends Error {
  constructor(at: FileLocation, message: string) {
    super(`${locationText(at)}: ${message}`)
  }
}

export function locationText({ file, line }: FileLocation): string {
  return `${file}:${line}`
}

/** Collects problems, so that one run reports them all. */
export class Problems {
  readonly #messages = new Set<string>()
  #count = 0

  get count(): number {
    return this.#count
  }

  add(at: FileLocation, message: string): void {
    this.#record(`${locationText(at)}: ${message}`)
  }

  /** Runs `work`. If it throws a `FileProblem`, records the problem and returns undefined. */
  capture<T>(work: () => T): T | undefined {
    try {
      return work()
    } catch (error) {
      if (!(error instanceof FileProblem)) throw error
      this.#record(error.message)
      return undefined
    }
  }

  throwIfAny(): void {
    if (this.#count === 0) return
    const lines = [...this.#messages].slice(0, MAX_SHOWN).map((line) => terminalText(truncateText(line, MAX_LENGTH)))
    const omitted = this.#messages.size - lines.length
    if (omitted > 0) lines.push(`… and ${pluralize(omitted, 'more problem')}.`)
    throw new MillraceError('CONFIG_INVALID', lines.join('\n'), { fix: 'Nothing was changed.' })
  }

  #record(message: string): void {
    this.#count++
    this.#messages.add(message)
  }
}

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'

/** One run of a test method. A method with parameters has several, numbered from 1. Case 0 is a failed runner. */
export interface CaseResult {
  readonly method: string
  readonly number: number
  /** `wording` means that only texts differed. A case is `skipped` if Kafka's authors have disabled it. */
  readonly outcome: 'passed' | 'failed' | 'wording' | 'skipped'
  readonly detail: string
  readonly notes: readonly string[]
}

/** An entry of `exceptions.yaml`, whose header explains the fields. */
export interface Exception {
  readonly kind: 'difference' | 'internals' | 'wording' | 'client' | 'runner'
  readonly reason?: string
  readonly manual?: string
  readonly row?: readonly [situation: string, kafka: string, millrace: string]
  readonly failed?: readonly string[]
  readonly wording?: readonly string[]
  readonly leftOut?: readonly string[]
}

export function readExceptions(): readonly Exception[] {
  return parse(readFileSync(join(import.meta.dirname, 'exceptions.yaml'), 'utf8')) as Exception[]
}

/** Returns the name of a method without its parameter types and the prefix that most packages share. */
export function methodOf(selector: string): string {
  return selector.replaceAll(/^org\.apache\.kafka\.|\(.*/g, '')
}

/** Whether a pattern names a method, or one of its cases. */
export function matches(pattern: string, method: string, number?: number): boolean {
  const [name = '', numbers] = pattern.split(' ')
  const source = name.replaceAll(/[.$]/g, '\\$&').replaceAll('*', '[^#]*')
  if (!new RegExp(`(^|\\.)${source}(#|$)`).test(method)) return false
  return numbers === undefined || number === undefined || numbers.split(',').includes(String(number))
}

/** Judges results by the list of exceptions. Every other case must pass. */
export class Expectations {
  readonly #exceptions: readonly Exception[]

  constructor(exceptions: readonly Exception[]) {
    this.#exceptions = exceptions
  }

  isLeftOut(method: string): boolean {
    return this.#find('leftOut', method) !== undefined
  }

  /** Returns the entry that explains why a case has not passed. */
  explain({ method, number, outcome }: CaseResult): Exception | undefined {
    return outcome === 'failed' || outcome === 'wording' ? this.#find(outcome, method, number) : undefined
  }

  /** Returns how a result contradicts the list, or null if it does not. */
  problem(result: CaseResult): string | null {
    const { method, number, outcome, detail, notes } = result
    const crash = notes.find((note) => note.startsWith('crashed'))
    if (crash !== undefined) return `a node ${crash}`
    if (number === 0) return detail
    if (outcome === 'failed' || outcome === 'wording')
      return this.explain(result) === undefined ? `not listed as "${outcome}": ${detail}` : null
    const entry = this.#find('failed', method, number) ?? this.#find('wording', method, number)
    return entry === undefined ? null : `${outcome}, so remove it from exceptions.yaml`
  }

  /** Returns the listed patterns that name none of these methods, or only ones that never run. */
  unusedPatterns(methods: readonly string[]): readonly string[] {
    const running = methods.filter((method) => !this.isLeftOut(method))
    const unused = (patterns: readonly string[], among: readonly string[]): readonly string[] =>
      patterns.filter((pattern) => !among.some((method) => matches(pattern, method)))
    return this.#exceptions.flatMap(({ failed = [], wording = [], leftOut = [] }) => [
      ...unused([...failed, ...wording], running),
      ...unused(leftOut, methods),
    ])
  }

  #find(list: 'failed' | 'wording' | 'leftOut', method: string, number?: number): Exception | undefined {
    return this.#exceptions.find((entry) => entry[list]?.some((pattern) => matches(pattern, method, number)))
  }
}

import { getOrInsert } from '@millrace/base'
import { type Incompatibility, InvalidSchema } from './parsed-schema.ts'

/** Enough for schemas with tens of thousands of fields. This many steps take less than half a second. */
const MAX_STEPS = 200_000
/** The maximum nesting of types. Each level uses stack space. */
const MAX_DEPTH = 400
const MAX_PROBLEMS = 100

export type Problems = readonly Incompatibility[]

export const NONE: Problems = []

/**
 * Compares the parts of two schemas. Each pair of parts is compared once, so that the comparison of recursive schemas terminates, and schemas that use a part in
 * many places don't take exponential time.
 */
export class Comparison<Part extends object> {
  private readonly compare: (reader: Part, writer: Part, path: string) => Problems
  /** Null while a pair is being compared. Until its result is known, it is assumed to be compatible. */
  private readonly known = new Map<Part, Map<Part, Problems | null>>()
  /** Pairs that were found compatible, in this order. */
  private readonly compatible: (readonly [Part, Part])[] = []
  private steps = 0
  private depth = 0

  constructor(compare: (reader: Part, writer: Part, path: string) => Problems) {
    this.compare = compare
  }

  problems(reader: Part, writer: Part, path: string): Problems {
    this.step()
    const ofReader = getOrInsert(this.known, reader, () => new Map())
    const known = ofReader.get(writer)
    if (known !== undefined) return known ?? NONE
    ofReader.set(writer, null)
    const before = this.compatible.length
    if (++this.depth > MAX_DEPTH) throw tooLarge('their types are nested too deeply')
    const found = this.compare(reader, writer, path)
    this.depth--
    if (found.length === 0) this.compatible.push([reader, writer])
    // What was found compatible meanwhile may rest on the assumption that this pair is, too.
    else for (const [reader, writer] of this.compatible.splice(before)) this.known.get(reader)?.delete(writer)
    ofReader.set(writer, found)
    return found
  }

  /** To be called where many values are looked up, such as the symbols of an enum. Ten of them take the time of one step. */
  countLookups(count: number): void {
    this.step(count / 10)
  }

  /** To be called for each item that is compared without `problems`. */
  step(count = 1): void {
    this.steps += count
    if (this.steps > MAX_STEPS) throw tooLarge('it takes too long')
  }
}

function tooLarge(reason: string): InvalidSchema {
  return new InvalidSchema(
    `the schema can't be compared with the other version, because ${reason}: simplify it, or set the compatibility to NONE`,
  )
}

/** Concatenates lists of problems, without duplicates. */
export function mergeProblems(...lists: readonly Problems[]): Problems {
  const filled = lists.filter((list) => list.length > 0)
  if (filled.length < 2) return filled[0] ?? NONE
  return [...new Set(filled.flat())].slice(0, MAX_PROBLEMS)
}

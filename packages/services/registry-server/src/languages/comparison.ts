import { getOrInsert } from '@millrace/base'
import { type Incompatibility, InvalidSchema } from './parsed-schema.ts'

/** The step limit of a comparison. It suffices for tens of thousands of fields, and takes under half a second. */
const MAX_STEPS = 200_000
/** The maximum nesting of types. Each level uses stack space. */
const MAX_DEPTH = 400
const MAX_PROBLEMS = 100

export type Problems = readonly Incompatibility[]

export const NONE: Problems = []

/**
 * Compares the parts of two schemas, caching the result of each pair. The cache makes recursive schemas terminate, and
 * avoids exponential time for parts that are reused.
 */
export class Comparison<Part extends object> {
  private readonly compare: (reader: Part, writer: Part, path: string) => Problems
  /**
   * The cached results for each pair of a reader part and a writer part. Null marks a pair that is still being
   * compared. If recursion reaches such a pair again, it is assumed to be compatible.
   */
  private readonly known = new Map<Part, Map<Part, Problems | null>>()
  /** The pairs found compatible, in order of discovery. */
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
    // Nested comparisons assumed that this pair is compatible. It is not, so discard their cached "compatible" results.
    else for (const [reader, writer] of this.compatible.splice(before)) this.known.get(reader)?.delete(writer)
    ofReader.set(writer, found)
    return found
  }

  /** Charges cheap lookups, such as of enum symbols, to the step limit. Ten lookups count as one step. */
  countLookups(count: number): void {
    this.step(count / 10)
  }

  /** Charges work to the step limit. Call it for each comparison that does not go through `problems`. */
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

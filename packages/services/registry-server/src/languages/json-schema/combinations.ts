import { mergeProblems, NONE, type Problems } from '../comparison.ts'
import { compare, type PartComparison, problem } from './compare.ts'
import { areDisjoint } from './overlap.ts'
import { type Combination, isCombination, NAMES, type Part, dereference } from './parts.ts'

const CHANGED = 'COMBINED_TYPE_SUBSCHEMAS_CHANGED'

/** Compares two parts of which at least one is an `allOf`, `anyOf` or `oneOf`. */
export function compareCombined(comparison: PartComparison, reader: Part, writer: Part, path: string): Problems {
  if (!isCombination(reader)) return compareWriterParts(comparison, reader, writer as Combination, path)
  if (reader.kind === 'allOf') return compareAll(comparison, reader, writer, path)
  if (!isCombination(writer)) {
    const what = `none of the reader's schemas allows ${NAMES[writer.kind]} of the writer`
    return compareBranches(comparison, reader, { branches: [writer] }, path) ?? [problem('TYPE_CHANGED', path, what)]
  }
  const found =
    writer.kind === 'allOf'
      ? compareWithAll(comparison, reader, writer, path)
      : compareSums(comparison, reader, writer, path)
  if (found !== null) return found
  if (!isWider(reader, writer)) return [otherKind(reader, writer, path)]
  const what = 'the reader has no schema for some values that the writer allows'
  return [problem(countOf(reader) < countOf(writer) ? 'SUM_TYPE_NARROWED' : CHANGED, path, what)]
}

function compareWriterParts(comparison: PartComparison, reader: Part, writer: Combination, path: string): Problems {
  const found = writer.parts.map((part) => compare(comparison, reader, part, path))
  if (writer.kind !== 'allOf') return mergeProblems(...found)
  if (found.some((problems) => problems.length === 0)) return NONE
  // No member of the writer's `allOf` is compatible. Report the problems of the member that has the same kind as the
  // reader, if any, because they best show what changed.
  return found[writer.parts.findIndex((part) => dereference(part).kind === reader.kind)] ?? mergeProblems(...found)
}

/** Checks that every member of the reader's `allOf` accepts all of the writer's values. */
function compareAll(comparison: PartComparison, reader: Combination, writer: Part, path: string): Problems {
  const written = writer.kind === 'allOf' ? writer.parts : []
  const found = reader.parts.map((part, at) => {
    // Try the schema at the same index first, because new versions usually keep the order.
    const same = written[at]
    return same !== undefined && compare(comparison, part, same, path).length === 0
      ? NONE
      : compare(comparison, part, writer, path)
  })
  const problems = mergeProblems(...found)
  if (problems.length === 0 || !isCombination(writer)) return problems
  if (problems.every(({ type }) => type === 'CONDITION_CHANGED')) return problems
  if (!isWider(reader, writer)) return [otherKind(reader, writer, path)]
  const what = 'the reader requires something that the writer does not'
  return [problem(countOf(reader) > countOf(writer) ? 'PRODUCT_TYPE_EXTENDED' : CHANGED, path, what)]
}

/**
 * Compares the reader with a writer's `allOf`. Every written value matches all members of the `allOf`, so it is enough
 * for the reader to accept any one member, or the `allOf` as a whole.
 */
function compareWithAll(
  comparison: PartComparison,
  reader: Combination,
  writer: Combination,
  path: string,
): Problems | null {
  let found = compareBranches(comparison, reader, { branches: [writer] }, path)
  for (const part of writer.parts.map(dereference)) {
    if (found?.length === 0) break
    if (isSum(part))
      found = compareBranches(comparison, reader, { ...allowedValues(part), within: writer }, path) ?? found
  }
  return found
}

function compareSums(
  comparison: PartComparison,
  reader: Combination,
  writer: Combination,
  path: string,
): Problems | null {
  const found = isWider(reader, writer) ? compareBranches(comparison, reader, allowedValues(writer), path) : null
  // The reader may contain the writer's whole union as a single branch. That check is slow for unions with hundreds of
  // branches, so run it only if the reader has a nested union.
  if (found?.length === 0 || !reader.parts.map(dereference).some(isSum)) return found
  return compareBranches(comparison, reader, { branches: [writer] }, path) ?? found
}

/** The values that a writer allows, as a union of `branches`. */
interface Values {
  readonly branches: readonly Part[]
  /** Whether no value matches more than one branch. */
  readonly isExclusive?: boolean
  /** An additional schema that all the values match. */
  readonly within?: Part
}

function allowedValues({ kind, parts }: Combination): Values {
  return { branches: parts, isExclusive: kind === 'oneOf' }
}

/**
 * Compares the writer's branches with the reader's `anyOf` or `oneOf`. Returns null if the reader has no match for a
 * branch.
 */
function compareBranches(
  comparison: PartComparison,
  reader: Combination,
  values: Values,
  path: string,
): Problems | null {
  const { parts: read } = reader
  const { branches, isExclusive = false, within } = values
  const allows = (one: Part, other: Part): boolean => compare(comparison, one, other, path).length === 0
  /** For each of the writer's branches, the index of the reader's branch that accepts it. */
  const readers: number[] = []
  for (const branch of branches) {
    // Resume the search after the previous match. There can be hundreds of branches, and new versions usually keep
    // their order.
    const next = (readers.at(-1) ?? -1) + 1
    const step = read.findIndex((_, offset) => allows(read[(next + offset) % read.length] as Part, branch))
    if (step < 0) return null
    readers.push((next + step) % read.length)
  }
  if (reader.kind !== 'oneOf') return NONE
  const overlapping = read.findIndex((candidate, at) => {
    const own = branches[readers.indexOf(at)]
    // Skip `candidate` if it is equivalent to the writer's branch `own`, and the writer's branches are mutually
    // exclusive. No value of the writer's other branches can then match `candidate`.
    if (isExclusive && own !== undefined && allows(own, candidate)) return false
    if (within !== undefined && areDisjoint(comparison, within, candidate)) return false
    return branches.some((branch, index) => readers[index] !== at && !areDisjoint(comparison, branch, candidate))
  })
  if (overlapping < 0) return NONE
  const what =
    'values of the writer may match this schema and another one, which oneOf rejects: use anyOf, or distinguish them by a required property with a const'
  return [problem('ONE_OF_OVERLAPS', `${path}/oneOf/${overlapping}`, what)]
}

function isSum(part: Part): part is Combination {
  return part.kind === 'anyOf' || part.kind === 'oneOf'
}

/**
 * Whether the reader's combinator is at least as permissive as the writer's. With a single member, all combinators are
 * equivalent.
 */
function isWider(reader: Combination, writer: Combination): boolean {
  if (reader.kind === writer.kind || writer.kind === 'allOf' || reader.kind === 'anyOf') return true
  return countOf(writer) === 1 && (reader.kind !== 'allOf' || countOf(reader) === 1)
}

function otherKind(reader: Combination, writer: Combination, path: string): Problems[number] {
  return problem('COMBINED_TYPE_CHANGED', path, `the reader has ${reader.kind} where the writer has ${writer.kind}`)
}

function countOf({ parts }: Combination): number {
  return new Set(parts.map(dereference)).size
}

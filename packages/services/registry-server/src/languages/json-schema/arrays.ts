import { mergeProblems, NONE, type Problems } from '../comparison.ts'
import { compare, type PartComparison, problem } from './compare.ts'
import { compareLimits } from './limits.ts'
import { type ArrayPart, type Part, dereference } from './parts.ts'

export function compareArrays(
  comparison: PartComparison,
  reader: ArrayPart,
  writer: ArrayPart,
  path: string,
): Problems {
  const found = [compareLimits(reader.limits, writer.limits, path)]
  if (reader.unique && !writer.unique)
    found.push([
      problem('UNIQUE_ITEMS_ADDED', `${path}/uniqueItems`, 'the reader rejects arrays with duplicate elements'),
    ])
  const count = Math.max(reader.first.length, writer.first.length)
  comparison.step(count)
  for (let at = 0; at < count; at++) found.push(compareElement(comparison, reader, writer, at, `${path}/items/${at}`))
  found.push(compareAdditional(comparison, reader, writer, path))
  return mergeProblems(...found)
}

/**
 * Compares one tuple element. If one of the two schemas does not describe that element, its rule for additional
 * elements applies instead.
 */
function compareElement(
  comparison: PartComparison,
  reader: ArrayPart,
  writer: ArrayPart,
  at: number,
  path: string,
): Problems {
  const now = reader.first[at]
  const before = writer.first[at]
  if (now !== undefined && before !== undefined) return compare(comparison, now, before, path)
  const isAdded = now !== undefined
  const found = compare(comparison, now ?? reader.others, before ?? writer.others, path)
  if (found.length === 0) return NONE
  const model = contentModel(isAdded ? writer.others : reader.others)
  const what = isAdded
    ? 'the reader describes an element that may be anything else for the writer'
    : "the reader's schema for additional elements does not allow this one of the writer"
  return mergeProblems(model.endsWith('PARTIALLY_OPEN') ? found : NONE, [
    problem(`ITEM_${isAdded ? 'ADDED' : 'REMOVED'}_${preposition(isAdded, model)}${model}_CONTENT_MODEL`, path, what),
  ])
}

/**
 * Classifies the rule for additional elements: `OPEN` allows any, `CLOSED` none, and `PARTIALLY_OPEN` those that match
 * a schema.
 */
export function contentModel(others: Part): string {
  const { kind } = dereference(others)
  return kind === 'anything' ? 'OPEN' : kind === 'nothing' ? 'CLOSED' : 'PARTIALLY_OPEN'
}

export function preposition(isAdded: boolean, model: string): string {
  if (model === 'PARTIALLY_OPEN') return 'NOT_COVERED_BY_'
  return isAdded ? 'TO_' : 'FROM_'
}

function compareAdditional(comparison: PartComparison, reader: ArrayPart, writer: ArrayPart, path: string): Problems {
  const at = `${path}/${reader.keyword}`
  const [now, before] = [contentModel(reader.others), contentModel(writer.others)]
  if (now === 'PARTIALLY_OPEN' && before === 'PARTIALLY_OPEN')
    return compare(comparison, reader.others, writer.others, at)
  if (now === 'OPEN' || before === 'CLOSED') return NONE
  const what = 'the reader does not allow all additional elements that the writer allows'
  if (reader.keyword === 'items') return [problem('SCHEMA_ADDED', at, what)]
  return [problem(now === 'CLOSED' ? 'ADDITIONAL_ITEMS_REMOVED' : 'ADDITIONAL_ITEMS_NARROWED', at, what)]
}

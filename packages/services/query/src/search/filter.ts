import type { ConsumedRecord } from '@millrace/client'
import { schemaKeyOf } from '@millrace/registry/internal'
import { textOrBytes } from '../decoding/plain-values.ts'
import type { RecordDecoder, RecordPart } from '../decoding/record-decoder.ts'
import type { Gap } from '../notes.ts'
import { headerText, RecordView } from '../record-view.ts'
import { type Token, tokenize } from '../tokens.ts'
import { ConditionParser, FILTER_COLUMNS, FilterError } from './condition.ts'
import { unescapeJson } from './field-path.ts'

/** Selects the records that a search matches. */
export interface RecordFilter {
  /** Whether the filter evaluates a condition or searches for a substring. */
  readonly kind: 'condition' | 'text'
  /** The record parts that the filter decodes. Load their schemas first with `decode.prepare(records, parts)`. */
  readonly parts: readonly RecordPart[]
  /** Tests a record. If it could not be evaluated, `onGap` receives the reason. */
  matches(record: ConsumedRecord, decode: RecordDecoder, onGap?: (gap: Gap) => void): boolean
}

/**
 * Compiles a filter: either a condition, such as `value.total == null` or `key = 'c-20417' and value->>'status' =
 * 'new'`, or text to find in the key, value or headers. Input in double quotes is always text. Throws `FilterError`
 * with the position of the error.
 */
export function compileFilter(text: string): RecordFilter {
  const wanted = text.trim()
  const tokens = tokenize(wanted)
  const [first, second] = tokens
  if (first?.kind === 'quoted' && second?.kind === 'end') return textFilter(first.text)
  if (!isCondition(tokens)) return textFilter(wanted)
  const parser = new ConditionParser(wanted)
  const condition = parser.parse()
  return {
    kind: 'condition',
    parts: [...parser.parts],
    matches: toMatcher((view) => condition(view) === true),
  }
}

function toMatcher(isFound: (view: RecordView) => boolean): RecordFilter['matches'] {
  return (record, decode, onGap = () => {}) => {
    const view = new RecordView(record, decode)
    const matches = isFound(view)
    // If the record matched, the only problem worth reporting is an inexact comparison, because the match may be false.
    view.report((gap) => {
      if (!matches || gap.kind === 'inexact') onGap(gap)
    })
    return matches
  }
}

const COMPARES = /^(?:==?|!=|<>|[<>]=?|\.|\[|->>?|\.\d+|is|like|in|between|not)$/

/** Whether the input starts with a column followed by a comparison or field access. */
function isCondition(tokens: readonly Token[]): boolean {
  const at = tokens.findIndex(({ text, kind }) => !(kind !== 'string' && /^(?:not|!|\()$/.test(text)))
  const [first, second, third, fourth] = tokens.slice(at)
  if (first === undefined || second === undefined || first.kind !== 'name') return false
  if (FILTER_COLUMNS.some((column) => column === first.text)) return COMPARES.test(second.text)
  // Reject a condition such as `status = 'new'`, in which the field lacks the `value.` prefix. It would otherwise be
  // treated as search text, and find nothing.
  if (
    /^(?:==?|!=|<>|[<>]=?)$/.test(second.text) &&
    third?.kind === 'string' &&
    /^(?:|and|or)$/.test(fourth?.text ?? '')
  )
    throw new FilterError(
      `There is no column ${first.text}`,
      first.at,
      `For a field of the value, write value.${first.text}. To search for the text itself, put all of it in "double quotes".`,
    )
  return false
}

function textFilter(text: string): RecordFilter {
  const inHeaders = ({ headers }: ConsumedRecord): boolean =>
    headers.some(
      ({ key, value }) => key.includes(text) || headerText(value)?.includes(text) === true || has(value, text),
    )
  return {
    kind: 'text',
    parts: ['key', 'value'],
    matches: toMatcher(
      (view) => contains(view, 'value', text) || contains(view, 'key', text) || inHeaders(view.record),
    ),
  }
}

/** Searches the displayed text of a key or value, or its raw bytes if it cannot be decoded. */
function contains(view: RecordView, part: RecordPart, text: string): boolean {
  const { record, decoder } = view
  const bytes = record[part]
  if (bytes === null) return false
  const isPlain = !decoder.isChosen(part) && schemaKeyOf(bytes, { part, headers: record.headers }) === null
  const plain = isPlain ? textOrBytes(bytes) : null
  // Text without escape sequences is displayed unchanged, so it can be searched without being parsed.
  if (typeof plain === 'string' && !plain.includes('\\')) return plain.includes(text)
  const { form, value } = view.read(part)
  const shown = view.text(part) ?? ''
  if (shown.includes(text) || (form !== 'schema' && has(bytes, text))) return true
  return typeof value !== 'string' && unescapeJson(shown).includes(text)
}

function has(bytes: Uint8Array | null, text: string): boolean {
  return bytes !== null && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).includes(text)
}

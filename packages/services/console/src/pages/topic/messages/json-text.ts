import { pluralize, countText, html, type MarkupPart } from '@millrace/base'
import { type DecodedPart, displayValue } from '@millrace/query'
import type { RecordValue } from '@millrace/registry'
import { hasFields, nestingDepth, valueText } from '@millrace/registry/internal'

/** Limits on how much of a JSON value is displayed. */
export interface JsonLimits {
  /** A nested array or object longer than this is collapsed to a count of its elements. */
  readonly partCharacters: number
  readonly stringCharacters: number
  /**
   * The maximum length of the whole output. Indentation counts too, because for a deeply nested value the indentation
   * can be far longer than the data.
   */
  readonly characters: number
  /** The top-level fields to highlight, because the user searched for them. */
  readonly marked?: ReadonlySet<string>
}

export const CUT: JsonLimits = { partCharacters: 600, stringCharacters: 600, characters: 100_000 }
/** The limits that apply when the user expands a value in full. */
export const WHOLE: JsonLimits = { partCharacters: Infinity, stringCharacters: Infinity, characters: 4_000_000 }

/** A value that fits in this many characters stays on one line. */
const LINE_CHARACTERS = 56
const INDENT = '  '

/** Larger values are truncated, and can be read in full only with the CLI. */
export const MAX_CHARACTERS = 1_000_000
/** Bounds the recursion depth. */
const MAX_LEVELS = 200

/**
 * Returns a decoded key or value in parsed form for display. Text that is too long or too deeply nested is returned
 * unparsed. Returns undefined if the key or value has no text.
 */
export function shownValue(part: DecodedPart, max = MAX_CHARACTERS): unknown {
  const { text } = part
  return text === null || (text.length <= max && nestingDepth(text) <= MAX_LEVELS) ? displayValue(part) : text
}

/**
 * Pretty-prints JSON, with short values on one line and long ones collapsed to a count. `isCut` says whether anything
 * was omitted.
 */
export function jsonMarkup(
  value: unknown,
  limits: JsonLimits,
): { readonly markup: MarkupPart; readonly isCut: boolean } {
  const writer = new JsonWriter(limits)
  writer.write(value, '')
  return { markup: writer.taken(0), isCut: writer.isCut }
}

/** Writes JSON into one flat list. Building nested markup would copy the inner text again at each level. */
class JsonWriter {
  isCut = false
  private readonly limits: JsonLimits
  private remaining: number
  private readonly parts: MarkupPart[] = []
  private text = ''

  constructor(limits: JsonLimits) {
    this.limits = limits
    this.remaining = limits.characters
  }

  write(value: unknown, indent: string): void {
    if (!Array.isArray(value) && !hasFields(value)) return this.scalar(value)
    // Avoid `Object.keys` for arrays, which can be very long.
    const isList = Array.isArray(value)
    const names = isList ? null : Object.keys(value)
    const parts: readonly unknown[] = isList ? value : Object.values(value)
    const line = remainingAfter(value, LINE_CHARACTERS) < 0 ? null : compactJson(value)
    // Put a short value on one line, except at the top level, where each field has its own line.
    if (line !== null && line.length <= LINE_CHARACTERS && (indent !== '' || parts.length === 0)) return this.put(line)
    const [open, close] = isList ? '[]' : '{}'
    const { partCharacters } = this.limits
    const length = indent === '' || partCharacters === Infinity ? 0 : compactJson(value).length
    if (length > partCharacters) {
      const count = isList ? pluralize(parts.length, 'entry', 'entries') : pluralize(parts.length, 'field')
      this.put(`${open} `)
      this.leaveOut(`${count}, ${countText(length)} characters`)
      return this.put(` ${close}`)
    }
    this.put(`${open}\n`)
    this.lines(parts, { names, indent })
    this.put(`${indent}${close}`)
  }

  /** Removes and returns the output written since index `from`. */
  taken(from: number): readonly MarkupPart[] {
    this.parts.push(this.text)
    this.text = ''
    return this.parts.splice(from)
  }

  private lines(
    parts: readonly unknown[],
    { names, indent }: { readonly names: readonly string[] | null; readonly indent: string },
  ): void {
    const inner = `${indent}${INDENT}`
    for (const [at, part] of parts.entries()) {
      const name = names?.[at] ?? null
      this.put(inner)
      if (this.remaining <= 0) {
        this.leaveOut(`${countText(parts.length - at)} more`)
        return this.put('\n')
      }
      const isMarked = name !== null && indent === '' && this.limits.marked?.has(name) === true
      const start = isMarked ? this.parts.push(this.text) : 0
      if (isMarked) this.text = ''
      this.put(name === null ? '' : `${JSON.stringify(name)}: `)
      this.write(part, inner)
      if (isMarked) this.parts.push(html`<mark>${this.taken(start)}</mark>`)
      this.put(at < parts.length - 1 ? ',\n' : '\n')
    }
  }

  private scalar(value: unknown): void {
    const { stringCharacters } = this.limits
    if (typeof value !== 'string' || value.length <= stringCharacters) return this.put(compactJson(value))
    this.put(`${JSON.stringify(value.slice(0, stringCharacters)).slice(0, -1)}… `)
    this.leaveOut(`${countText(value.length)} characters`)
    this.put('"')
  }

  private put(text: string): void {
    this.remaining -= text.length
    this.text += text
  }

  private leaveOut(what: string): void {
    this.isCut = true
    this.parts.push(this.text, html`<i>${what}</i>`)
    this.text = ''
  }
}

/**
 * Estimates how many characters remain on a line after `value` is written in compact form. Returns a negative number as
 * soon as the value is known not to fit, without measuring the rest.
 */
function remainingAfter(value: unknown, remaining: number): number {
  if (typeof value === 'string') return remaining - value.length - 2
  if (!Array.isArray(value) && !hasFields(value)) return remaining - 1
  let left = remaining - 2
  if (Array.isArray(value)) {
    for (const part of value) if ((left = remainingAfter(part, left)) < 0) break
    return left
  }
  for (const name in value) {
    left = remainingAfter(value[name], left - name.length - 2)
    if (left < 0) break
  }
  return left
}

/** JSON on one line with spaces between its parts. */
export function compactJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(compactJson).join(', ')}]`
  if (!hasFields(value)) return valueText((value ?? null) as RecordValue)
  const fields = Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}: ${compactJson(part)}`)
  return fields.length === 0 ? '{}' : `{ ${fields.join(', ')} }`
}

/** A string, truncated to this many characters. */
export function beginning(text: string, max: number): string {
  return text.length <= max ? text : `${text.slice(0, max)}…`
}

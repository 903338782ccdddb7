import { pluralize, countText, html, type MarkupPart } from '@millrace/base'
import { type DecodedPart, displayValue } from '@millrace/query'
import type { RecordValue } from '@millrace/registry'
import { hasFields, valueText } from '@millrace/registry/internal'

/** How much of a value is written out. */
export interface JsonLimits {
  /** A longer list or object below the first level is only counted. */
  readonly partCharacters: number
  readonly stringCharacters: number
  /** Of all, with the indentation, which can be many times as much as a deep value itself. */
  readonly characters: number
  /** The fields of the first level that a user has searched for. */
  readonly marked?: ReadonlySet<string>
}

export const CUT: JsonLimits = { partCharacters: 600, stringCharacters: 600, characters: 100_000 }
/** For a value that a user wants to see as a whole. */
export const WHOLE: JsonLimits = { partCharacters: Infinity, stringCharacters: Infinity, characters: 4_000_000 }

/** What fits into so many characters stays on one line. */
const LINE_CHARACTERS = 56
const INDENT = '  '

/** A larger value is truncated; a command prints all of it. */
export const MAX_CHARACTERS = 1_000_000
/** Bounds the recursion depth. */
const MAX_LEVELS = 200

/** The parsed value of a part, or its text if it has more levels or characters than a page can show. Undefined if it has no text. */
export function shownValue(part: DecodedPart, max = MAX_CHARACTERS): unknown {
  const { text } = part
  return text === null || (text.length <= max && estimateDepth(text) <= MAX_LEVELS) ? displayValue(part) : text
}

/** At least the number of levels: brackets in texts count, too. */
function estimateDepth(text: string): number {
  let [level, max] = [0, 0]
  for (const [sign] of text.matchAll(/[[\]{}]/g)) {
    level += sign === '[' || sign === '{' ? 1 : -1
    max = Math.max(max, level)
  }
  return max
}

/** Pretty-printed JSON: short parts on one line, long parts only counted. `isCut` indicates whether something was omitted. */
export function jsonMarkup(
  value: unknown,
  limits: JsonLimits,
): { readonly markup: MarkupPart; readonly isCut: boolean } {
  const writer = new JsonWriter(limits)
  writer.write(value, '')
  return { markup: writer.taken(0), isCut: writer.isCut }
}

/** Writes in one go: a part that contained those below it would be put together again at each level. */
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
    // A list can be long, so that it gets no names.
    const isList = Array.isArray(value)
    const names = isList ? null : Object.keys(value)
    const parts: readonly unknown[] = isList ? value : Object.values(value)
    const line = remainingAfter(value, LINE_CHARACTERS) < 0 ? null : compactJson(value)
    // On the first level each field has a line of its own.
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

  /** What was written from this part on. */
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

/** What is left of a line after a value in its shortest form; negative if it does not fit. Of a large value only the beginning is looked at. */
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

// Reads the input files of `millrace chaos service`.
import { errorMessage, isJsonObject, parseExactJson, textLines } from '@millrace/base'
import type { TestRecord } from '@millrace/testing'
import { expandHome } from './command-line/program.ts'
import { UsageError } from './failure.ts'
import { separatorBytes } from './key-separator.ts'
import { note } from './output.ts'
import { readText } from './text-files.ts'

export interface InputOptions {
  readonly inputFormat?: 'values' | 'records'
  readonly keySeparator?: string
  readonly keyField?: string
}

/** The fields that `millrace consume --json` prints. */
const RECORD_FIELDS = new Set([
  'topic',
  'partition',
  'offset',
  'timestamp',
  'key',
  'value',
  'headers',
  'keySchemaId',
  'valueSchemaId',
])

/** Reads the files given as `TOPIC=FILE`. Multiple files for one topic are concatenated. */
export function readInputs(items: readonly string[], options: InputOptions): Record<string, readonly TestRecord[]> {
  const topics = new Map<string, readonly TestRecord[]>()
  for (const item of items) {
    const [, topic, path] = /^([^=]+)=(.+)$/.exec(item) ?? []
    if (topic === undefined || path === undefined)
      throw new UsageError(`"${item}" is not TOPIC=FILE.`, 'Name both, as in orders=orders.jsonl.')
    topics.set(topic, [...(topics.get(topic) ?? []), ...readFile(expandHome(path) as string, options)])
  }
  return Object.fromEntries(topics)
}

function readFile(path: string, options: InputOptions): readonly TestRecord[] {
  const lines = readLines(path)
  const filled = lines.filter((line) => line.trim() !== '')
  if (filled.length === 0) throw new UsageError(`${path} has no records.`, 'Put one record on each line.')
  const isGuessed = (options.inputFormat ?? options.keyField ?? options.keySeparator) === undefined
  if (isGuessed) checkUniform(path, lines)
  const isDetected = isGuessed && filled.some(looksLikeRecord)
  if (isDetected)
    note(`${path} is read as records with a key and a value. If its lines are the values, use --input-format values.`)
  return lines.flatMap((line, at) => {
    if (line.trim() === '') return []
    try {
      return [isDetected || options.inputFormat === 'records' ? parseRecord(line) : parseValue(line, options)]
    } catch (error) {
      throw new UsageError(
        `${path}, line ${at + 1}: ${errorMessage(error)}.`,
        'Correct the line, or the options that describe the input.',
      )
    }
  })
}

/** Throws for a file that is nearly JSON, or nearly records, because its lines would be sent as other values. */
function checkUniform(path: string, lines: readonly string[]): void {
  const refuse = (isWrong: (line: string) => boolean, problem: string): void => {
    const at = lines.findIndex((line) => line.trim() !== '' && isWrong(line))
    if (at >= 0)
      throw new UsageError(
        `${path}, line ${at + 1}: ${problem}.`,
        'Correct the file: it needs one JSON array, or one value on each line, as from jq -c. To send the lines as they are, use --input-format values.',
      )
  }
  // Text such as "[INFO] started" is not taken for JSON.
  if (lines.some((line) => /^\s*(\{|\[\s*($|[[{"]|-?[\d.]+\s*,))/.test(line)))
    refuse((line) => parseExactJson(line) === undefined, 'neither this line nor the whole file is valid JSON')
  if (lines.some(looksLikeRecord))
    refuse(
      (line) => !hasRecordFields(parseExactJson(line)),
      'it is not a record with a key and a value, as other lines are',
    )
}

/** Reads one record per line, or one per element if the file is a JSON array. */
function readLines(path: string): readonly string[] {
  const text = readText(path, 'Name a file with one record on each line.')
  const whole = parseExactJson(text)
  return whole === undefined ? textLines(text) : [whole].flat().map((element) => JSON.stringify(element))
}

function looksLikeRecord(line: string): boolean {
  const json = parseExactJson(line)
  return hasRecordFields(json) && ('key' in json || 'headers' in json)
}

function hasRecordFields(json: unknown): json is object {
  return isJsonObject(json) && 'value' in json && Object.keys(json).every((name) => RECORD_FIELDS.has(name))
}

function parseValue(line: string, { keySeparator, keyField }: InputOptions): TestRecord {
  if (keyField !== undefined) {
    const key = keyField
      .split('.')
      .reduce((value, name) => (isJsonObject(value) ? value[name] : undefined), parseExactJson(line))
    if (key === undefined) throw new Error(`it is not JSON with the field ${keyField}`)
    return { key: toData(key), value: line }
  }
  if (keySeparator === undefined) return { value: line }
  const separator = separatorBytes(keySeparator).toString()
  const at = separator === '' ? -1 : line.indexOf(separator)
  if (at < 0) throw new Error(`it does not have the key separator "${keySeparator}"`)
  return { key: line.slice(0, at), value: line.slice(at + separator.length) }
}

/**
 * Parses a line of JSON into a test record. Any partition number is ignored, because the record may come from a topic
 * with more partitions than the test topic.
 */
function parseRecord(line: string): TestRecord {
  const json = parseExactJson(line)
  if (!isJsonObject(json) || !('value' in json)) throw new Error('it is not a JSON object with the field "value"')
  const given = json['headers'] ?? []
  const list = isJsonObject(given) ? Object.entries(given).map(([key, value]) => ({ key, value })) : given
  const headers = [list].flat().map((header: unknown) => {
    if (!isJsonObject(header) || typeof header['key'] !== 'string')
      throw new Error('"headers" is neither an object nor a list of keys and values')
    const value = toData(header['value'])
    return { key: header['key'], value: typeof value === 'string' ? Buffer.from(value) : value }
  })
  const { key, value, timestamp } = json
  return { key: toData(key), value: toData(value), headers, ...(typeof timestamp === 'number' && { timestamp }) }
}

function toData(json: unknown = null): string | Uint8Array | null {
  if (json === null || typeof json === 'string') return json
  const base64 = isJsonObject(json) && Object.keys(json).length === 1 ? json['base64'] : null
  return typeof base64 === 'string' ? Buffer.from(base64, 'base64') : JSON.stringify(json)
}

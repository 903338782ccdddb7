import { html, type Markup } from '@millrace/base'
import { readPage, RecordDecoder, displayValue } from '@millrace/query'
import { Decimal } from '@millrace/registry'
import { hasFields } from '@millrace/registry/internal'
import { buildUrl, type PageRequest } from '../page.ts'
import { isFailure } from '../failures.ts'
import { userRegistry } from '../schemas/user-schemas.ts'
import { column, dataTable, rowHeader } from '../tables.ts'

const COLUMNS = [
  ['time', 'time, UTC'],
  ['key', 'text'],
  ['partition', 'number'],
  ['offset', 'number'],
  ['headers', 'JSON'],
  ['value', 'JSON or text'],
] as const

/** How many of the newest records are sampled. */
const SAMPLE = 20
const MAX_FIELDS = 60
const MAX_DEPTH = 3
const MAX_NAMES = 500

/** Lists what a query can select from a topic: its columns, and the fields of its newest records. */
export async function fieldsPane(request: PageRequest, topic: string | null): Promise<Markup> {
  const { query, snapshot } = request
  const names = [...snapshot.topics.values()].filter(({ isInternal }) => !isInternal).slice(0, MAX_NAMES)
  const fields = topic === null ? [] : await inferFields(request, topic)
  const rows = [...COLUMNS, ...(typeof fields === 'string' ? [] : fields)]
  const table = dataTable({ style: 'gap-small' }, rows, [
    rowHeader('Field', ([name]) => html`<code>${name}</code>`),
    column('Type', ([, type]) => type),
  ])
  return html`<aside class="pane" aria-label="Fields">
    <form class="bar" action="${buildUrl(['query'])}">
      ${['sql', 'max', 'since', 'skip', 'run'].map((name) => {
        const value = query[name]
        return value !== undefined && html`<input type="hidden" name="${name}" value="${value}" />`
      })}
      <label for="fields">Fields of</label>
      <input
        id="fields"
        name="fields"
        class="grow"
        list="topics"
        value="${topic}"
        placeholder="a topic"
        data-live-field
      />
      <datalist id="topics">${names.map(({ name }) => html`<option value="${name}"></option>`)}</datalist>
    </form>
    ${table}
    <p class="foot">
      ${
        typeof fields === 'string'
          ? fields
          : topic !== null && fields.length > 0 && `From the newest records of ${topic}. `
      }
      A condition on <code>time</code> reduces the data scanned.
    </p>
  </aside>`
}

/** The fields with their types, or why they are unknown. */
async function inferFields(
  request: PageRequest,
  topic: string,
): Promise<readonly (readonly [name: string, type: string])[] | string> {
  const { visitor, signal } = request
  try {
    const { records } = await readPage(visitor.client, { topic, at: 'newest', count: SAMPLE, signal })
    const decoded = await new RecordDecoder({ registry: userRegistry(request) }).decodeAll(records)
    const types = new Map<string, Set<string>>()
    for (const { decoded: parts } of decoded) if (parts.value !== null) collect(displayValue(parts.value), [], types)
    return [...types].slice(0, MAX_FIELDS).map(([name, found]) => [name, [...found].join(' or ')])
  } catch (error) {
    if (isFailure(error)) return `The fields are not known: ${error.message} `
    throw error
  }
}

function collect(value: unknown, path: readonly string[], types: Map<string, Set<string>>): void {
  if (hasFields(value) && path.length < MAX_DEPTH) {
    for (const [name, part] of Object.entries(value)) collect(part, [...path, name], types)
    return
  }
  if (path.length === 0) return
  const name = toExpression(path)
  types.set(name, (types.get(name) ?? new Set()).add(typeOf(value)))
}

/** Formats a field path as a SQL expression. */
function toExpression(path: readonly string[]): string {
  const isPlain = path.every((name) => /^\w+$/.test(name))
  const steps = isPlain ? path.join('.') : path.map((name) => `"${name.replaceAll('"', '\\"')}"`).join('.')
  return `value->>'${(isPlain && path.length === 1 ? steps : `$.${steps}`).replaceAll("'", "''")}'`
}

function typeOf(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'list'
  if (value instanceof Decimal) return 'number'
  return (
    { string: 'text', number: 'number', bigint: 'number', boolean: 'true or false' }[typeof value as string] ?? 'JSON'
  )
}

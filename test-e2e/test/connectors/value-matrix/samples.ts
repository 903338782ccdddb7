import { inspect, isDeepStrictEqual } from 'node:util'
import { getOrInsert } from '@millrace/base'
import { roundNumbers } from '../../../../packages/connect/connect/src/converters/long-numbers.ts'
import type { Data, Schema } from '../../../../packages/connect/connect/src/index.ts'
import type { Cell } from './values.ts'

export type Fields = Readonly<Record<string, unknown>>

/** A value on its way. Routes that yield the same record share one sample, which is what makes the matrix cheap. */
export interface Sample {
  readonly cell: Cell
  readonly routes: readonly string[]
  readonly isChangeEvent: boolean
  readonly schema: Schema | null
  readonly value: unknown
}

export function show(value: unknown): string {
  return inspect(value, { depth: null, sorted: true, breakLength: Infinity, compact: true, maxArrayLength: null })
}

export function mergeEqual(samples: readonly Sample[]): readonly Sample[] {
  const groups = Map.groupBy(samples, ({ cell, isChangeEvent, schema, value }) =>
    show([cell.id, isChangeEvent, schemaId(schema), value]),
  )
  return Array.from(groups.values(), (same) => ({ ...same[0]!, routes: same.flatMap(({ routes }) => routes) }))
}

const idsByText = new Map<string, number>()
const idsBySchema = new Map<Schema | null, number>()

/** Returns a number that equal schemas share. */
export function schemaId(schema: Schema | null): number {
  return getOrInsert(idsBySchema, schema, () => getOrInsert(idsByText, show(schema), () => idsByText.size))
}

export function field({ schema, value }: Data, name: string): Data {
  return { schema: schema?.fields?.find((one) => one.name === name)?.schema ?? null, value: (value as Fields)[name] }
}

const structs = new Map<string, Schema>()

function struct(name: string, fields: Readonly<Record<string, Schema>>): Schema {
  const list = Object.entries(fields).map(([own, schema]) => ({ name: own, schema }))
  const key = `${name} ${list.map((one) => `${one.name} ${schemaId(one.schema)}`).join()}`
  return getOrInsert(structs, key, () => ({ type: 'struct', name, fields: list, optional: name === 'Value' }))
}

const [INT32, TEXT]: readonly [Schema, Schema] = [{ type: 'int32' }, { type: 'string' }]

/** Returns a record value that has only an ID and the sample's column. */
export function toRecordValue({ schema, value, isChangeEvent }: Sample, id: number, column: string): Data {
  const rowSchema = schema && struct(isChangeEvent ? 'Value' : 'Row', { id: INT32, [column]: schema })
  const row = { id, [column]: value }
  const whole = isChangeEvent ? { before: null, after: row, source: { table: 'matrix' }, op: 'r' } : row
  if (rowSchema === null) return { schema: null, value: roundNumbers(whole) }
  const parts = { before: rowSchema, after: rowSchema, source: struct('Source', { table: TEXT }), op: TEXT }
  return { schema: isChangeEvent ? struct('matrix.Envelope', parts) : rowSchema, value: whole }
}

const FIX = /\b(?:Set|Use|Select|Convert|Change|Replace|Widen) /

/** Collects how the routes of one server's values end. */
export class Outcomes {
  /** The number of routes on which a value arrived equal. */
  equal = 0
  readonly faults = new Set<string>()
  readonly refusals: { readonly cell: Cell; readonly route: string; readonly message: string }[] = []

  compare(sample: Sample, stage: string, { actual, expected }: { actual: unknown; expected: unknown }): void {
    if (isDeepStrictEqual(actual, expected)) this.equal += sample.routes.length
    else this.fault(sample, stage, `${show(expected).slice(0, 80)} became ${show(actual).slice(0, 80)}`)
  }

  refuse(
    sample: Pick<Sample, 'cell' | 'routes'>,
    stage: string,
    { error, column }: { error: unknown; column: string },
  ): void {
    const message = error instanceof Error ? error.message : 'the record is missing'
    if (!message.includes(column) || !FIX.test(message)) this.fault(sample, stage, `no column or fix in: ${message}`)
    for (const route of sample.routes) this.refusals.push({ cell: sample.cell, route: `${route} > ${stage}`, message })
  }

  fault({ cell, routes }: Pick<Sample, 'cell' | 'routes'>, stage: string, problem: string): void {
    this.faults.add(`${cell.type} ${cell.sql.slice(0, 40)} | ${routes[0]} > ${stage} | ${problem.slice(0, 300)}`)
  }
}

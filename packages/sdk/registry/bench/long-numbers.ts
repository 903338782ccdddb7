// Prints the time that decoding a JSON Schema record takes with short and with long numbers, as the best of 200 rounds.
import { loadJsonSchema, withPrefix } from '../src/json-schema/language.ts'
import type { Schema } from '../src/schemas.ts'

const RECORDS = 300
const ROUNDS = 200

const object = (properties: object): object => ({ type: 'object', properties })
const list = (items: object): object => ({ type: 'array', items })
const [integer, number, string] = [{ type: 'integer' }, { type: 'number' }, { type: 'string' }]
const lines = list(object({ sku: string, n: { ...integer, minimum: 0 } }))
const fields = { id: integer, at: integer, customer: string, price: number, lines, tax: { multipleOf: 0.01 } }
const RECORD = object({ ...fields, ids: list(integer), users: list(object({ id: integer, name: string })) })
const schema: Schema = { type: 'JSON', references: [], text: JSON.stringify(RECORD) }

const order = (id: bigint, at: bigint, price: number): string =>
  `{"id":${id},"at":${at},"customer":"Ada Lovelace","price":${price},"tax":0.25,"lines":[{"sku":"tea-1","n":2},{"sku":"cup-7","n":1},{"sku":"pot-3","n":4}]}`
const twenty = (first: bigint, item: (id: bigint) => string): string =>
  Array.from({ length: 20 }, (_, at) => item(first + BigInt(at))).join()
const ID = 2n ** 60n

/** Each returns a record with numbers of four digits, or with long ones. */
const SHAPES: Readonly<Record<string, (n: bigint, isLong: boolean) => string>> = {
  'an order with a double of 16 digits': (n, isLong) => order(n, n, isLong ? Math.PI * Number(n) : 12.5),
  'an order with a time in microseconds': (n, isLong) => order(n, isLong ? 1_700_000_000_123_456n + n : n, 12.5),
  'an order with a 64-bit ID': (n, isLong) => order(isLong ? ID + n : n, n, 12.5),
  'an order with two 64-bit numbers': (n, isLong) => order(isLong ? ID + n : n, isLong ? 2n * ID + n : n, 12.5),
  'twenty objects with 64-bit IDs': (n, isLong) =>
    `{"users":[${twenty(isLong ? ID + n : n, (id) => `{"id":${id},"name":"Ada"}`)}]}`,
  'only a 64-bit ID': (n, isLong) => `{"id":${isLong ? ID + n : n}}`,
  'only twenty 64-bit IDs': (n, isLong) => `{"ids":[${twenty(isLong ? ID + n : n, String)}]}`,
}

const language = await loadJsonSchema()
const DECODERS: Readonly<Record<string, (record: Buffer) => unknown>> = {
  'JSON.parse, which rounds': (record) => JSON.parse(record.toString('utf8', 5)),
  Decoding: language.decoder(schema, null),
  'Decoding and validating': language.decoder(schema, schema),
}
for (const [title, decode] of Object.entries(DECODERS)) {
  const runs = Object.entries(SHAPES).map(([name, text]) => ({
    name,
    records: [false, true].map((isLong) =>
      Array.from({ length: RECORDS }, (_, n) => withPrefix(text(BigInt(n + 1_000), isLong), 1)),
    ),
    bestMs: [Infinity, Infinity],
  }))
  for (let round = 0; round < ROUNDS; round++)
    for (const { records, bestMs } of runs)
      for (const [at, batch] of records.entries()) {
        const startMs = performance.now()
        for (const record of batch) decode(record)
        bestMs[at] = Math.min(bestMs[at] as number, performance.now() - startMs)
      }
  process.stdout.write(`${title}:\n`)
  for (const { name, bestMs } of runs) {
    const [short = NaN, long = NaN] = bestMs.map((ms) => (ms * 1_000) / RECORDS)
    process.stdout.write(
      `  ${name}: ${long.toFixed(2)} µs, ${(long / short).toFixed(2)} times ${short.toFixed(2)} µs\n`,
    )
  }
}

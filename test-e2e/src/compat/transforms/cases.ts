// Generates settings for each transform and predicate, with a record that they are likely to affect.
import type { Case } from '../../../../packages/connect/connect/test/transforms/own-outcome.ts'
import {
  BYTES,
  Generator,
  INSTANTS,
  INT32,
  NAMES,
  nulled,
  type Sample,
  serialize,
  strings,
  struct,
  TIMES,
} from './records.ts'

type Recipe = (random: Generator) => readonly [settings: Case['settings'], data?: Sample]

const words = (text: string): readonly string[] => text.trim().split(/\s+/)

const BOOLEAN = ['true', 'false']
const HEADERS = ['h', 'H', 'id', '__op']
const TOPICS = ['orders', 'shop.public.orders', 'Shop-EU_2', 'aa']
const CASTS = words('int8 int16 int32 int64 float32 float64 boolean string string STRING')
const REGEXES = words(String.raw`
  .* (.*) (.*?) (.+?)s? (a|aa) ([^.]+)\.([^.]+)\.(?<name>.*) (?i)(SHOP).* shop(?i)\.(PUBLIC).* (?i:SHOP)(.*) (order)
  ^(\w+)$ \A(.*)\z (\p{Lower}+) (\p{Alpha}+)\p{Punct}.* (\p{L}+) ([\p{Alnum}_-]+) \Qshop.\E(.*) (\w++) (?>shop)(.*)
  ([a-z&&[^o]]+) ([a-z[A-Z]]+).* (?!shop)(.*) (a)\1 (x)?(.*) ([\w-.]+) (.*)\-(.*) ( (\P{Digit}+) ([\p{Alnum}-_]+)`)
const REPLACEMENTS = words(String.raw`$1 new-$1 $1_x $0.x fixed $3 $2$1 $10 $01 \$1 a\.$1 $ $& ${'${name}'}`)
const LITERALS = [
  ...words('x 007 -1 300 1.5 1.0 1e3 true TRUE null 3000000000 "q" [1,2] {"a":1} 2024-02-12 1.2.3 v1,v2 0.1 1.10'),
  'two words',
]

/** Date patterns, each with texts to parse. */
const DATES: readonly (readonly [string, ...string[]])[] = [
  ['yyyy-MM-dd', '2024-02-29', '2023-2-30', '2024-02-29T10:00', ' 2024-01-02', '24-01-02', 'never', ''],
  ['yyyyMMddHHmmss', '20240229103000', '2024'],
  ["yyyy-MM-dd'T'HH:mm:ss.SSSXXX", '2024-02-29T10:30:00.123+05:30', '2024-02-29T10:30:00.5Z'],
  ["yyyy-MM-dd'T'HH:mm:ss.SSSSSS'Z'", '2024-02-29T10:30:00.123456Z'],
  ['yyyy-MM-dd HH:mmZ', '2024-02-29 10:30-0800', '2024-02-29 10:30GMT+02:00', '2024-02-29 10:30UTC'],
  [
    'EEE MMM d HH:mm:ss z yyyy',
    ...['9 10:30:00 GMT', ' 9 10:30:00 UTC', '9 10:30:00 PST', '9 10:30:00 CET'].map((part) => `Fri Feb ${part} 2024`),
  ],
  ['dMMMyy h:mma', '1Feb24 12:05AM', '11february99 3:05pm'],
  ['HH:mm a', '15:00 PM', '03:00 PM', '15:00 AM'],
  ['yyyy-MM-dd hh:mm', '2024-02-29 12:30', '2024-02-29 15:30'],
  ['yyyy.DDD kk', '2024.060 24', '2024.366 25'],
  ['YYYY-MM-dd', '2024-06-15'],
  ['YYYY-ww', '2024-10'],
  ["EEEE MMMM ''yy u K G W F zzzz", 'never'],
  ['yyyy-qq', '2024-01'],
]

const PAYLOADS = [
  ...words(`{"a":1,"b":"x"} {"a":{"b":[1,2]},"c":null} {"a":[]} {"a":[{"b":1},{"c":2.5}]} {"a":[1,2.5]} {"a":[1,"x"]}
  {"a":[1,3000000000]} {"a":9007199254740993} {"a":99999999999999999999} {"a":[null,1]} {"a":[null]} {"a":[[1],[2]]}
  {"a":1.0,"b":true} {"a":{}} {} [1,2] [{"a":1}] [] 5 "x" null {bad`),
  '',
]

const RECIPES: Readonly<Record<string, Recipe>> = {
  Cast(random) {
    if (random.oneIn(3)) return [{ spec: `a:${random.pick(CASTS)}` }, struct({ a: random.column() })]
    if (random.oneIn(2)) return [{ spec: random.pick(CASTS) }, random.column()]
    return [
      {
        spec: random
          .some(NAMES)
          .map((name) => `${name}:${random.pick(CASTS)}`)
          .join(),
      },
    ]
  },
  DropHeaders: (random) => [{ headers: random.some(HEADERS).join(', ') }],
  ExtractField: (random) => [
    {
      field: random.pick([...NAMES, '`a.b`', 'a.`a.b`', 'a.b.c']),
      ...random.optional({ 'field.syntax.version': ['V1', 'V2', 'v2'] }),
    },
    struct({ a: random.row(), b: random.column(), 'a.b': random.column() }),
  ],
  Filter: () => [{}],
  Flatten: (random) => [random.optional({ delimiter: ['_', '', '--'] })],
  HeaderFrom(random) {
    const fields = [...random.some(NAMES), ...(random.oneIn(5) ? ['a'] : [])]
    const headers = fields.map(() => random.pick(HEADERS)).join()
    return [{ fields: fields.join(), headers, operation: random.pick(['move', 'copy']) }]
  },
  HoistField: (random) => [{ field: random.pick(NAMES) }, random.column()],
  InsertField(random) {
    const kinds = random.some(['topic', 'partition', 'offset', 'timestamp', 'static'])
    const fields = kinds.map(
      (kind) => [`${kind}.field`, random.pick([kind, kind, `${kind}!`, `${kind}?`, 'a'])] as const,
    )
    return [{ ...Object.fromEntries(fields), ...(!random.oneIn(8) && { 'static.value': random.pick(['x', '', '5']) }) }]
  },
  InsertHeader: (random) => [{ header: random.pick(HEADERS), 'value.literal': random.pick(LITERALS) }],
  MaskField: (random) => [
    {
      fields: random.some(NAMES).join(),
      ...random.optional({ replacement: words('*** 0 -1 300 1.50 9007199254740993') }),
    },
  ],
  RegexRouter: (random) => [{ regex: random.pick(REGEXES), replacement: random.pick(REPLACEMENTS) }],
  ReplaceField: (random) => [
    {
      ...random.optional({
        include: [random.some(NAMES).join()],
        exclude: [random.some(NAMES).join()],
        renames: ['a:x', 'a:b,b:a', 'a:b', 'a:x, c:y', 'z:a', 'a'],
      }),
      ...random.optional({ blacklist: ['a'], whitelist: ['b'] }, 8),
    },
  ],
  SetSchemaMetadata: (random) => [random.optional({ 'schema.name': ['shop.Order'], 'schema.version': ['3', '0'] })],
  TimestampConverter(random) {
    const [format, ...texts] = random.pick(DATES)
    const time = random.column(random.oneIn(2) ? strings(...texts) : random.pick(TIMES))
    const settings = {
      'target.type': random.pick(['string', 'unix', 'Date', 'Time', 'Timestamp']),
      ...(!random.oneIn(10) && { format }),
      ...random.optional({ 'unix.precision': ['seconds', 'milliseconds', 'microseconds', 'nanoseconds'] }, 3),
    }
    if (random.oneIn(3)) return [settings, time]
    return [{ ...settings, field: random.oneIn(10) ? 'z' : 'at' }, struct({ at: time, b: random.column() })]
  },
  TimestampRouter: (random) => [
    random.optional({
      'topic.format': ['${timestamp}.${topic}.${topic}', '$1-${other}'],
      'timestamp.format': DATES.map(([format]) => format),
    }),
  ],
  ValueToKey: (random) => [{ fields: random.some(NAMES).join() }],
  ExtractNewRecordState(random) {
    const metadata = words(
      'op table lsn ts_ms ts_us source.ts_ms op:kind source.table:from snapshot transaction.id id total_order before.a after.b source nothing',
    )
    const mode = random.pick(words('drop tombstone rewrite rewrite-with-tombstone delete-to-tombstone'))
    const settings = {
      ...(!random.oneIn(10) && { 'delete.tombstone.handling.mode': mode }),
      ...random.optional(
        { 'add.fields': [random.some(metadata).join()], 'add.headers': [random.some(metadata).join()] },
        3,
      ),
      ...random.optional(
        {
          'add.fields.prefix': ['', 'cdc_'],
          'add.headers.prefix': ['', 'cdc_'],
          'route.by.field': ['a', 'b', 'z', ''],
          'drop.tombstones': BOOLEAN,
          'delete.handling.mode': ['drop', 'rewrite', 'none'],
          'drop.fields.header.name': ['unchanged'],
        },
        6,
      ),
      ...random.optional({ 'drop.fields.from.key': BOOLEAN, 'drop.fields.keep.schema.compatible': BOOLEAN }),
    }
    const columns = { a: random.column(strings('eu', 'us')), b: random.column(INT32), c: random.column() }
    return [settings, random.event(columns, 'ccruudddtm')]
  },
  EventRouter(random) {
    const placements = words(
      'c:header c:envelope c:header:h c:envelope:more shard:partition shard:envelope z:header z:envelope',
    )
    const settings = {
      ...random.optional({
        'table.expand.json.payload': ['true'],
        'table.fields.additional.placement': [random.some(placements).join()],
        'table.json.payload.null.behavior': ['ignore', 'optional_bytes'],
        'table.json.payload.empty.array.behavior': ['ignore', 'optional_string'],
        'table.field.additional.missing': ['error', 'ignore'],
        'route.tombstone.on.empty.payload': BOOLEAN,
      }),
      ...random.optional(
        {
          'table.field.event.id': ['c'],
          'table.field.event.key': ['c', 'id'],
          'table.field.event.payload': ['c'],
          'table.field.event.timestamp': ['at'],
          'table.field.event.schema.version': ['shard'],
          'table.op.invalid.behavior': ['warn', 'error', 'fatal'],
          'route.by.field': ['id', 'shard'],
          'route.topic.regex': ['(?i)(?<routedByValue>ORD).*', '(?<routedByValue>order)'],
          'route.topic.replacement': ['${routedByValue}.events', 'all', '$1'],
        },
        7,
      ),
    }
    const payload = random.required(random.oneIn(10) ? BYTES : strings(...PAYLOADS))
    const columns = {
      id: random.required(strings('e1')),
      aggregatetype: random.column(strings('order', 'Customer', 'order-line')),
      aggregateid: random.column(random.pick([strings('k', '7'), INT32])),
      payload: random.oneIn(8) ? nulled(payload) : payload,
      at: random.column(random.pick(TIMES)),
      shard: random.column(INT32),
      c: random.column(),
    }
    return [settings, random.event(columns, 'ccccccccrudtm')]
  },
  HasHeaderKey: (random) => [{ name: random.pick(HEADERS) }],
  RecordIsTombstone: () => [{}],
  TopicNameMatches: (random) => [{ pattern: random.pick(REGEXES) }],
}

export function generateCase(type: string, seed: number): Case {
  const recipe = RECIPES[type.replaceAll(/^.*\.|\$.*$/g, '')]
  if (recipe === undefined) throw new Error(`No settings are generated for ${type}. Add it to RECIPES.`)
  const isKey = type.endsWith('$Key')
  const random = new Generator(isKey ? -seed : seed)
  const [own, sample = random.oneIn(15) ? random.column() : random.row()] = recipe(random)
  const data = serialize(random.oneIn(type.includes('debezium') ? 20 : 3) ? { ...sample, schema: null } : sample)
  const other = serialize(struct({ a: random.column(INT32), k: random.required(INT32) }))
  const headers = random.some(HEADERS).map((name) => [name, serialize(random.required(INT32))] as const)
  if ('drop.fields.header.name' in own && !random.oneIn(5))
    headers.push([
      'unchanged',
      serialize({ schema: { type: 'array', items: { type: 'string' } }, json: JSON.stringify(random.some(NAMES)) }),
    ])
  const record = {
    topic: random.pick(TOPICS),
    ...random.pick([{ partition: null }, { partition: 1 }, { partition: 2, offset: 2 ** 40 }]),
    timestamp: random.oneIn(6) ? null : Number(random.pick(INSTANTS)),
    key: isKey ? data : other,
    value: isKey ? other : data,
    headers,
  }
  return { seed, type, settings: { ...own, ...random.optional({ 'replace.null.with.default': BOOLEAN }) }, record }
}

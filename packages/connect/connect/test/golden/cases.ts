// Prints the transformation and predicate test cases that Golden.java takes as input.

type Json = unknown

const field = (name: string, type: string, more: object = {}) => ({ type, optional: false, field: name, ...more })
const schema = {
  type: 'struct',
  name: 'shop.Order',
  version: 1,
  optional: false,
  fields: [
    field('id', 'int64'),
    field('name', 'string', { optional: true }),
    field('price', 'double'),
    field('at', 'int64', { name: 'org.apache.kafka.connect.data.Timestamp', version: 1 }),
    field('open', 'boolean'),
    field('count', 'int32', { optional: true, default: 3 }),
    field('code', 'string'),
    field('day', 'string'),
  ],
}
const payload = {
  id: 5,
  name: 'ada',
  price: 12.75,
  at: 1_700_000_000_123,
  open: true,
  count: 4,
  code: '17',
  day: '2024-02-12',
}
const struct = { schema, payload }
const map = { schema: null, payload }
const nested = {
  schema: {
    type: 'struct',
    optional: false,
    fields: [
      field('a', 'struct', { fields: [field('b', 'struct', { fields: [field('c', 'int32')] }), field('d', 'string')] }),
      field('e', 'int32', { optional: true }),
      field('list', 'array', { items: { type: 'int32', optional: false } }),
    ],
  },
  payload: { a: { b: { c: 1 }, d: 'x' }, e: null, list: [1, 2] },
}
const key = { schema: { type: 'string', optional: false }, payload: 'k' }
const text = (value: string | null) => ({ schema: { type: 'string', optional: true }, payload: value })
const number = { schema: { type: 'int32', optional: false }, payload: 42 }

const PREFIX = 'org.apache.kafka.connect.transforms.'
const cases: Json[] = []

/** Adds a case for each value. */
function add(type: string, config: Record<string, string>, ...values: readonly Json[]): void {
  for (const value of values) cases.push({ type: PREFIX + type, config, record: { key, value } })
}

const tombstone = null

add('Cast$Value', { spec: 'id:string,price:int32,open:int8,code:int64,count:float64' }, struct, map, tombstone)
add('Cast$Value', { spec: 'int8' }, number, text('12'), text('many'), { schema: null, payload: 300 })
add('Cast$Value', { spec: 'id:int8,price:string,at:string,name:boolean' }, struct, map)
add('Cast$Value', { spec: 'string' }, struct, number, { schema: { type: 'double', optional: false }, payload: 1 })
add('Cast$Value', { spec: 'code:int32,nothing:int32' }, struct)
add('Cast$Value', { spec: 'id:struct' }, struct)
add('Cast$Value', { spec: 'id:int8:x' }, struct)
const double = (payload: number) => ({ schema: { type: 'double', optional: false }, payload })
for (const type of ['int8', 'int32', 'int64', 'boolean']) add('Cast$Value', { spec: type }, double(3e9), double(-0.5))
add('Cast$Value', { spec: 'price:float32,big:int32' }, { schema: null, payload: { price: 0.1, big: 3e9 + 0.5 } })
add('Cast$Value', {}, struct)
add('Cast$Key', { spec: 'string' }, struct)
add('DropHeaders', { headers: 'a,c' }, struct)
add('ExtractField$Value', { field: 'id' }, struct, map, tombstone)
add('ExtractField$Value', { field: 'nothing' }, struct, map)
add('ExtractField$Value', { field: 'a.b.c', 'field.syntax.version': 'V2' }, nested)
add('ExtractField$Key', { field: 'id' }, struct)
add('Filter', {}, struct)
add('Flatten$Value', {}, nested, { schema: null, payload: nested.payload }, number, tombstone)
add('Flatten$Value', { delimiter: '_' }, nested)
add('HeaderFrom$Value', { fields: 'id,name', headers: 'h1,h2', operation: 'move' }, struct, map)
add('HeaderFrom$Value', { fields: 'id', headers: 'h1', operation: 'copy' }, struct, map)
add('HeaderFrom$Value', { fields: 'id', headers: 'h1,h2', operation: 'copy' }, struct)
add('HeaderFrom$Value', { fields: 'nothing', headers: 'h1', operation: 'copy' }, struct, map)
add('HoistField$Value', { field: 'wrapped' }, struct, map, text('x'), tombstone)
add('HoistField$Key', { field: 'wrapped' }, struct)
const inserted = {
  'topic.field': 'topic',
  'partition.field': 'partition!',
  'timestamp.field': 'time?',
  'static.field': 'source',
  'static.value': 'shop',
}
add('InsertField$Value', inserted, struct, map, tombstone, number)
add('InsertField$Value', { 'offset.field': 'offset' }, struct)
add('InsertField$Value', {}, struct)
add('InsertField$Key', { 'topic.field': 'topic' }, struct)
add('InsertHeader', { header: 'h', 'value.literal': '5' }, struct)
add('InsertHeader', { header: 'h', 'value.literal': 'some text' }, struct)
add('MaskField$Value', { fields: 'id,name,price,open,count' }, struct, map)
add('MaskField$Value', { fields: 'name', replacement: '***' }, struct, map)
add('MaskField$Value', { fields: 'id,code', replacement: '7' }, struct, map)
add('MaskField$Value', { fields: 'id', replacement: 'x' }, struct)
add('MaskField$Value', { fields: 'at' }, struct)
add('RegexRouter', { regex: '(t)(.*)', replacement: 'pre-$1-$2' }, struct)
add('RegexRouter', { regex: 'x', replacement: 'y' }, struct)
add('RegexRouter', { regex: 't', replacement: 'new-$0' }, struct)
add('RegexRouter', { regex: '(?<first>t)', replacement: '${first}2' }, struct)
add('ReplaceField$Value', { exclude: 'name,price' }, struct, map, tombstone)
add('ReplaceField$Value', { include: 'id,name', renames: 'id:key' }, struct, map)
add('ReplaceField$Value', { renames: 'id:key,nothing:x' }, struct)
add('ReplaceField$Value', { blacklist: 'id' }, struct)
add('ReplaceField$Value', { renames: 'id' }, struct)
add('SetSchemaMetadata$Value', { 'schema.name': 'New', 'schema.version': '5' }, struct, map, tombstone, number)
add('SetSchemaMetadata$Key', { 'schema.name': 'New' }, struct)
const convertTimestamp = (config: Record<string, string>, ...values: readonly Json[]) =>
  add('TimestampConverter$Value', config, ...values)
convertTimestamp({ field: 'at', 'target.type': 'string', format: 'yyyy-MM-dd HH:mm:ss.SSS' }, struct, map)
convertTimestamp({ field: 'at', 'target.type': 'unix' }, struct, map)
convertTimestamp({ field: 'at', 'target.type': 'unix', 'unix.precision': 'seconds' }, struct)
convertTimestamp({ field: 'at', 'target.type': 'unix', 'unix.precision': 'microseconds' }, struct)
convertTimestamp({ field: 'at', 'target.type': 'Date' }, struct)
convertTimestamp({ field: 'at', 'target.type': 'Time' }, struct)
convertTimestamp({ field: 'day', 'target.type': 'Timestamp', format: 'yyyy-MM-dd' }, struct)
convertTimestamp({ field: 'day', 'target.type': 'unix', format: 'yyyy-MM-dd' }, map)
convertTimestamp({ field: 'day', 'target.type': 'unix', format: 'HH:mm' }, struct)
convertTimestamp({ field: 'id', 'target.type': 'Timestamp', 'unix.precision': 'seconds' }, struct)
convertTimestamp(
  { 'target.type': 'string', format: "EEE, d MMM yyyy h:mm a 'at' Z" },
  {
    schema: { type: 'int64', optional: false, name: 'org.apache.kafka.connect.data.Timestamp', version: 1 },
    payload: 1_700_000_000_123,
  },
)
const read = (format: string, ...days: readonly string[]) =>
  convertTimestamp({ 'target.type': 'Timestamp', format }, ...days.map(text))
read('yyyyMMdd', '20241102', '2024')
read('yyyyMMddHHmmssSSS', '20241102030405678')
read('MMddyyyy', '01022024')
read('yy-MM-dd', '99-01-02', '24-01-02')
read('d MMM yyyy', '2 feb 2024', '2 February 2024', '2 Many 2024')
convertTimestamp({ 'target.type': 'string' }, struct)
convertTimestamp({ 'target.type': 'wrong' }, struct)
add('TimestampRouter', {}, struct)
add('TimestampRouter', { 'topic.format': '${topic}_${timestamp}', 'timestamp.format': 'yyyy.MM' }, struct)
add('TimestampRouter', { 'timestamp.format': 'YYYYMMdd' }, struct)
add('ValueToKey', { fields: 'id,name' }, struct, map, number)
add('ValueToKey', { fields: 'nothing' }, struct, map)
add('predicates.TopicNameMatches', { pattern: 't.*' }, struct)
add('predicates.TopicNameMatches', { pattern: 'x' }, struct)
add('predicates.TopicNameMatches', { pattern: '[' }, struct)
add('predicates.RecordIsTombstone', {}, struct, tombstone, text(null))
add('predicates.HasHeaderKey', { name: 'a' }, struct)
add('predicates.HasHeaderKey', { name: 'x' }, struct)

// Debezium's transformations.
const row = (more: object = {}) => ({
  type: 'struct',
  name: 'shop.public.orders.Value',
  optional: true,
  fields: [
    field('id', 'int32'),
    field('note', 'string', { optional: true, default: 'none' }),
    field('topic', 'string', { optional: true }),
  ],
  ...more,
})
const envelope = (op: string, before: Json, after: Json) => ({
  schema: {
    type: 'struct',
    name: 'shop.public.orders.Envelope',
    version: 2,
    optional: false,
    fields: [
      row({ field: 'before' }),
      row({ field: 'after' }),
      field('source', 'struct', {
        name: 'io.debezium.connector.postgresql.Source',
        fields: [
          field('connector', 'string'),
          field('table', 'string'),
          field('lsn', 'int64', { optional: true }),
          field('ts_ms', 'int64'),
        ],
      }),
      field('op', 'string'),
      field('ts_ms', 'int64', { optional: true }),
      field('transaction', 'struct', {
        optional: true,
        name: 'event.block',
        version: 1,
        fields: [field('id', 'string')],
      }),
    ],
  },
  payload: {
    before,
    after,
    source: { connector: 'postgresql', table: 'orders', lsn: 42, ts_ms: 1_700_000_000_000 },
    op,
    ts_ms: 1_700_000_000_500,
    transaction: null,
  },
})
const [old, fresh] = [
  { id: 1, note: 'a', topic: 'x' },
  { id: 1, note: null, topic: 'y' },
]
const changes = [envelope('c', null, fresh), envelope('u', old, fresh), envelope('d', old, null), tombstone]
const UNWRAP = 'io.debezium.transforms.ExtractNewRecordState'
const OUTBOX = 'io.debezium.transforms.outbox.EventRouter'

function addOwn(type: string, config: Record<string, string>, ...values: readonly Json[]): void {
  for (const value of values) cases.push({ type, config, record: { key, value } })
}

addOwn(UNWRAP, {}, ...changes, struct, map)
for (const mode of ['drop', 'tombstone', 'rewrite', 'rewrite-with-tombstone'])
  addOwn(UNWRAP, { 'delete.tombstone.handling.mode': mode }, ...changes)
addOwn(
  UNWRAP,
  { 'add.fields': 'op,table,lsn,source.ts_ms,ts_ms:when,transaction.id', 'add.headers': 'op,source.table' },
  ...changes,
)
addOwn(
  UNWRAP,
  { 'add.fields': 'op', 'add.fields.prefix': 'p_', 'add.headers': 'op', 'add.headers.prefix': '' },
  changes[1],
)
addOwn(UNWRAP, { 'route.by.field': 'topic' }, ...changes)
addOwn(UNWRAP, {}, envelope('t', null, null))
addOwn(UNWRAP, { 'replace.null.with.default': 'false' }, changes[0])
addOwn(UNWRAP, { 'delete.handling.mode': 'rewrite', 'drop.tombstones': 'false' }, ...changes)

const outbox = (op: string, payload: object) => {
  const columns = [
    field('id', 'string'),
    field('aggregatetype', 'string'),
    field('aggregateid', 'string'),
    field('type', 'string'),
    field('payload', 'string', { optional: true }),
    field('at', 'int64'),
  ]
  const table = { type: 'struct', name: 'shop.public.outbox.Value', optional: true, fields: columns }
  return {
    schema: {
      type: 'struct',
      name: 'shop.public.outbox.Envelope',
      optional: false,
      fields: [
        { ...table, field: 'before' },
        { ...table, field: 'after' },
        field('op', 'string'),
        field('ts_ms', 'int64', { optional: true }),
      ],
    },
    payload: { before: op === 'd' ? payload : null, after: op === 'd' ? null : payload, op, ts_ms: 1_700_000_000_500 },
  }
}
const event = {
  id: 'e1',
  aggregatetype: 'Order',
  aggregateid: '7',
  type: 'Created',
  payload: '{"n":1,"m":{"x":[1]}}',
  at: 1_700_000_000_400,
}
addOwn(
  OUTBOX,
  {},
  outbox('c', event),
  outbox('d', event),
  outbox('u', event),
  outbox('c', { ...event, payload: null }),
  tombstone,
)
addOwn(OUTBOX, { 'table.expand.json.payload': 'true' }, outbox('c', event))
const texts = [
  '{"id":1234567890123456789,"price":1.0,"big":12345678901234567890.5}',
  '{"list":[1,2.5]}',
  '{"list":[null]}',
  '{"id":12345678901234567890}',
]
for (const payload of texts) addOwn(OUTBOX, { 'table.expand.json.payload': 'true' }, outbox('c', { ...event, payload }))
addOwn(
  OUTBOX,
  { 'table.expand.json.payload': 'true', 'table.json.payload.null.behavior': 'optional_bytes' },
  ...['{"a":null}', '{"list":[null,1]}'].map((payload) => outbox('c', { ...event, payload })),
)
addOwn(OUTBOX, { 'table.fields.additional.placement': 'type:header:eventType,at:envelope' }, outbox('c', event))
addOwn(OUTBOX, { 'table.fields.additional.placement': 'type:partition' }, outbox('c', event))
addOwn(
  OUTBOX,
  {
    'route.by.field': 'type',
    'route.topic.replacement': 'events.${routedByValue}',
    'table.field.event.timestamp': 'at',
    'table.field.event.key': 'id',
  },
  outbox('c', event),
)

const header = (name: string, value: Json) => ({ key: name, value })
const headers = [header('a', text('1')), header('b', number), header('a', text('2'))]
for (const testCase of cases as { record: object; type: string }[]) {
  if (/Header/.test(testCase.type)) testCase.record = { ...testCase.record, headers }
}
const offset = { type: `${PREFIX}InsertField$Value`, config: { 'offset.field': 'offset' } }
cases.push({ ...offset, record: { key, value: struct, sink: true } })

process.stdout.write(JSON.stringify(cases))

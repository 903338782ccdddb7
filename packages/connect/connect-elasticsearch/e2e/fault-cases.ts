/** A document that a real server rejects, with what its index needs for that. */
export interface FaultCase {
  readonly document: object | string
  readonly id?: string
  readonly action?: 'update'
  readonly processor?: object
  readonly properties?: object
  readonly index?: object
  readonly templates?: readonly object[]
}

const piped = (type: string, options: object, m: unknown): FaultCase => ({
  processor: { [type]: { field: 'm', ...options } },
  document: { m },
})
const mapped = (mapping: object, m: unknown): FaultCase => ({ properties: { m: mapping }, document: { m } })
const limited = (setting: string, document: object, properties = {}): FaultCase => ({
  index: { settings: { [`index.mapping.${setting}.limit`]: 1 } },
  properties,
  document,
})

export const FAULT_CASES: Readonly<Record<string, FaultCase>> = {
  'missing field': piped('trim', { field: 'other' }, 'x'),
  'missing parent': piped('trim', { field: 'other.inner' }, 'x'),
  'path through a value': piped('trim', { field: 'm.inner' }, 'x'),
  'path through a list': piped('trim', { field: 'm.inner' }, ['x']),
  'path beyond a list': piped('trim', { field: 'm.5' }, ['x']),
  'path through null': piped('trim', { field: 'm.inner' }, null),
  'null field': piped('lowercase', {}, null),
  'other type': piped('split', { separator: ',' }, 5),
  'set in a value': piped('set', { field: 'm.inner', value: 1 }, 'x'),
  'set in a list': piped('set', { field: 'm.inner', value: 1 }, ['x']),
  'append in a value': piped('append', { field: 'm.inner', value: 1 }, 'x'),
  'rename missing': piped('rename', { field: 'other', target_field: 'n' }, 'x'),
  'rename existing': { processor: { rename: { field: 'm', target_field: 'n' } }, document: { m: 1, n: 2 } },
  'remove missing': piped('remove', { field: 'other' }, 'x'),
  'copy missing': { processor: { copy: { source_field: 'other', target_field: 'n' } }, document: { m: 1 } },
  'convert integer': piped('convert', { type: 'integer' }, 'x'),
  'convert boolean': piped('convert', { type: 'boolean' }, 'yes'),
  'convert ip': piped('convert', { type: 'ip' }, 'x'),
  'convert null': piped('convert', { type: 'long' }, null),
  bytes: piped('bytes', {}, 'x'),
  'bytes number': piped('bytes', {}, 'xkb'),
  'bytes negative': piped('bytes', {}, '-5kb'),
  csv: piped('csv', { target_fields: ['a', 'b'] }, '"x'),
  'csv character': piped('csv', { target_fields: ['a', 'b'] }, 'x"y,1'),
  'csv after quote': piped('csv', { target_fields: ['a', 'b'] }, '"x"y,1'),
  date: piped('date', { formats: ['ISO8601'] }, 'x'),
  'date index name': piped('date_index_name', { date_rounding: 'd' }, 'x'),
  dissect: piped('dissect', { pattern: '%{a}-%{b}' }, 'x'),
  'dot expander': { processor: { dot_expander: { field: 'm.n' } }, document: { m: 1, 'm.n': 2 } },
  foreach: piped('foreach', { processor: { trim: { field: '_ingest._value' } } }, 'x'),
  grok: piped('grok', { patterns: ['%{IP:ip}'] }, 'x'),
  join: piped('join', { separator: ',' }, 'x'),
  json: piped('json', {}, 'not'),
  'json cut off': piped('json', {}, '{"a":'),
  'json root': piped('json', { add_to_root: true }, '5'),
  kv: piped('kv', { field_split: ' ', value_split: '=' }, 'x'),
  'list item': piped('trim', {}, [1]),
  urldecode: piped('urldecode', {}, '%'),
  'urldecode hex': piped('urldecode', {}, '%zz'),
  'community id': {
    processor: { community_id: { source_ip_field: 'm', destination_ip_field: 'm' } },
    document: { m: 'x' },
  },
  script: { processor: { script: { source: 'ctx.n = ctx.other.inner' } }, document: { m: 1 } },
  condition: piped('trim', { if: 'ctx.other.inner == 1' }, 'x'),
  fail: { processor: { fail: { message: 'no tenant' } }, document: { m: 1 } },
  'wrong type': mapped({ type: 'long' }, 'x'),
  'out of range': mapped({ type: 'byte' }, 1000),
  'geo point': mapped({ type: 'geo_point' }, { lat: 1 }),
  'value for object': mapped({ type: 'object' }, 1),
  'object for value': { properties: { m: { type: 'long' } }, document: { 'm.n': 1 } },
  'strict mapping': mapped({ type: 'object', dynamic: 'strict' }, { n: 1 }),
  'immense term': mapped({ type: 'keyword', doc_values: false }, 'x'.repeat(40_000)),
  'immense doc value': mapped({ type: 'keyword', index: false }, 'x'.repeat(40_000)),
  'mixed list': { document: { m: [1, 'x', 1.5] } },
  'mixed floats': { document: { m: [{ a: 1 }, { a: 1.5 }] } },
  'mixed objects': { document: { m: [1, { a: 1 }] } },
  'dotted twin': { document: { 'm.n': 1, m: 1 } },
  'empty name': { document: { '': 1 } },
  'dots as name': { document: { 'a..b': 1 } },
  'metadata field': { document: { _id: 1 } },
  'too many fields': limited('total_fields', { a: 1, b: 1 }),
  'too deep': limited('depth', { a: { b: { c: 1 } } }),
  'too many nested': limited('nested_objects', { m: [{}, {}] }, { m: { type: 'nested' } }),
  'too many nested fields': {
    index: { settings: { 'index.mapping.nested_fields.limit': 1 } },
    templates: [{ all: { match_mapping_type: 'object', mapping: { type: 'nested' } } }],
    document: { a: {}, b: {} },
  },
  'too deep with dots': limited('depth', { 'a.b.c': 1 }),
  'long ID': { id: 'x'.repeat(600), document: { m: 1 } },
  'not an object': { document: 'x' },
  'cut off': { document: '{"m":' },
  'cut off update': { action: 'update', document: '{"doc":{"m":' },
}

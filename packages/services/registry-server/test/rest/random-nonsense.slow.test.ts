import type { Draw } from '@millrace/base'
import { expect, test } from 'vitest'
import { eachDrawn } from '../languages/drawn.ts'
import { TestRegistry } from './registry.ts'

const VALUES = [
  null,
  0,
  -1,
  1,
  2 ** 53,
  1.5,
  '',
  'x',
  '1',
  '"int"',
  'NONE',
  'IMPORT',
  true,
  [],
  {},
  [null],
  [{}],
  { a: null },
]
const PROTO = 'syntax = "proto3"; message A { string x = 1; }'
const SCHEMAS = ['"int"', '"string"', '{}', '{"type":"object"}', '{"type":"record","name":"A","fields":[]}', PROTO]
/** A small pool of names, so that random lookups sometimes succeed. */
const NAMES = [
  'a',
  'a',
  'a',
  'a',
  'a',
  'a',
  'b',
  ':.x:a',
  ':.x:',
  ':.:a',
  ':*:',
  ':',
  '__GLOBAL',
  '%00',
  '%2F',
  'constructor',
  '__proto__',
]
const REQUESTS = [
  'POST /subjects/S',
  'DELETE /subjects/S',
  'GET /subjects/S/versions',
  'POST /subjects/S/versions',
  'POST /subjects/S/versions',
  'POST /subjects/S/versions',
  'GET /subjects/S/versions/V',
  'DELETE /subjects/S/versions/V',
  'GET /subjects/S/versions/V/schema',
  'GET /subjects/S/versions/V/referencedby',
  'GET /subjects/S/metadata',
  'POST /compatibility/subjects/S/versions',
  'POST /compatibility/subjects/S/versions/V',
  'GET /config/S',
  'PUT /config/S',
  'DELETE /config/S',
  'GET /mode/S',
  'PUT /mode/S',
  'DELETE /mode/S',
  'PUT /config',
  'GET /schemas',
  'GET /schemas/ids/V',
  'GET /schemas/ids/V/subjects',
  'GET /schemas/ids/V/versions',
  'GET /contexts',
  'DELETE /contexts/S',
  'GET /subjects',
]
const QUERIES = [
  'deleted',
  'permanent',
  'force',
  'recursive',
  'normalize',
  'verbose',
  'latestOnly',
  'aliases',
  'fetchMaxId',
]

/** Generates a value for a request member: usually valid, sometimes arbitrary. */
function member(draw: Draw, name: string): unknown {
  if (draw.chance(30)) return draw.pick(VALUES)
  if (name === 'schema') return draw.pick(SCHEMAS)
  if (name === 'schemaType') return draw.pick(['AVRO', 'JSON', 'PROTOBUF'])
  if (name === 'references') return [{ name: 'A', subject: draw.pick(NAMES), version: draw.between(-1, 3) }]
  if (name === 'metadata') return { [draw.pick(['tags', 'properties', 'sensitive'])]: draw.pick(VALUES) }
  if (name === 'ruleSet')
    return { domainRules: [{ name: 'a', type: 'CEL', tags: draw.pick(VALUES), params: draw.pick(VALUES) }] }
  return draw.pick(VALUES)
}

function body(draw: Draw): unknown {
  if (draw.chance(10)) return draw.pick(VALUES)
  const names = [
    'schemaType',
    'references',
    'metadata',
    'ruleSet',
    'id',
    'version',
    'compatibility',
    'mode',
    'alias',
    'defaultMetadata',
    'overrideRuleSet',
    'compatibilityGroup',
    'normalize',
    'validateFields',
  ]
  return Object.fromEntries(['schema', ...draw.subset(names, 20)].map((name) => [name, member(draw, name)]))
}

function request(draw: Draw): string {
  const [method, path = ''] = draw.pick(REQUESTS).split(' ')
  const filled = path.replace('S', draw.pick(NAMES)).replace('V', draw.pick(['latest', '1', '2', '-1', '0', 'x']))
  const query = draw.subset(QUERIES, 15).map((name) => `${name}=${draw.pick(['true', 'false', 'x', ''])}`)
  const others = [
    `format=${draw.pick(['resolved', 'serialized', 'ignore_extensions', 'x'])}`,
    `subjectPrefix=${draw.pick(NAMES)}`,
    `subject=${draw.pick(NAMES)}`,
    `offset=${draw.between(-1, 2)}`,
  ]
  return `${method} ${draw.chance(10) ? '/contexts/.x' : ''}${filled}?${[...query, ...draw.subset(others, 15)].join('&')}`
}

test('no request makes the registry fail', async () => {
  await eachDrawn('nonsense', 3, async (draw) => {
    await using registry = await TestRegistry.start()
    const seen: Record<number, number> = {}
    for (let count = 0; count < 400; count++) {
      const line = request(draw)
      const sent = line.startsWith('GET') ? undefined : body(draw)
      const { status, body: answer } = await registry.send(line, sent)
      const { error_code: code, message } = { ...(answer as { error_code?: unknown; message?: unknown } | null) }
      const isExplained = status < 400 || (typeof code === 'number' && typeof message === 'string')
      expect(status < 500 && isExplained, `${line} ${JSON.stringify(sent)}: ${status} ${JSON.stringify(answer)}`).toBe(
        true,
      )
      seen[status] = (seen[status] ?? 0) + 1
    }
    // Make sure that enough requests succeeded for the test to be meaningful.
    expect(seen[200]).toBeGreaterThan(50)
  })
})

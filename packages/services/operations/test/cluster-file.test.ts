import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, expect, it } from 'vitest'
import { loadClusterFile } from '../src/apply/api.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-cluster-file-'))
afterAll(() => rmSync(directory, { recursive: true }))

function write(name: string, content: string | Buffer): string {
  const path = join(directory, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
  return path
}

const load = (content: string | Buffer) => loadClusterFile(write('c.yaml', content), { env: { P: 'hunter2' } })
const setting = (line: string): string => `topics:\n  a:\n    configs:\n      ${line}\n`

it('keeps the spelling of names and strings that YAML would convert', async () => {
  const names = ['no', '007', '1e3', 'null', '0x10', '1.10', '2026-01-01', 'constructor']
  const file = await load(
    `topics: { ${names.map((name) => `${name}: {}`).join(', ')} }\nconnectors: { c: { config: { a: no, b: 007, c: 1e3 } } }`,
  )
  expect([...file.topics.declared.keys()]).toEqual(names)
  expect([...(file.connectors.declared.get('c')?.config.values() ?? [])].map(({ value }) => value)).toEqual([
    'no',
    '007',
    '1e3',
  ])
})

it.each([
  ['retention.ms: 9223372036854775807', '9223372036854775807'],
  ['retention.ms: 7d', '604800000'],
  ['retention.ms: ~', null],
  ['cleanup.policy: [delete, compact]', 'compact,delete'],
  ['preallocate: TRUE', 'true'],
  ['<<: { min.cleanable.dirty.ratio: 0.50 }', '0.5'],
])('reads %s', async (line, value) => {
  const { topics } = await load(setting(line))
  expect([...(topics.declared.get('a')?.configs?.values() ?? [])]).toMatchObject([{ value }])
})

const ALIASES = Array.from({ length: 30 }, (_, at) => `a${at + 1}: &a${at + 1} [*a${at}, *a${at}]`).join('\n')

it.each([
  [':4: preallocate must be true or false', setting('preallocate: no')],
  [':4: retention.ms must be an integer', setting('retention.ms: 007')],
  [':4: segment.ms must be an integer', setting('segment.ms: 1e3')],
  [':4: retention.ms has no value', setting('retention.ms:')],
  [':4: mirror.promoted belongs to a migration', setting('mirror.promoted: true')],
  ['minutes or months', setting('retention.ms: 6M')],
  [':4: Unknown setting "retension.ms". Did you mean retention.ms?', setting('retension.ms: 1')],
  [':2: partitions must be a positive integer', 'topics:\n  a: { partitions: 010 }'],
  [':3: Unknown key "partitons". Did you mean partitions?', 'topics:\n  a:\n    partitons: 1'],
  ['Did you mean replicationFactor?', 'topics: { a: { replicas: 3 } }'],
  [':3: The key "a" is already in line 2', 'topics:\n  a:\n  "a":'],
  [':2: The key "topics" is already in line 1', '{"topics": {},\n"topics": {}}'],
  [':3: a is already declared', 'topics: { a: }\n---\ntopics: { a: }'],
  [':2: The line is indented with a tab', 'topics:\n\ta:'],
  ['needs quotes', 'acls:\n  - user: *\n'],
  ['tags are not supported', 'topics: { a: { partitions: !!int 3 } }'],
  [':2: "a" is deleted here, but declared', 'topics: { a: }\ndelete: { topics: [a] }'],
  ['Invalid topic', 'delete: { topics: [a*] }'],
  ['_schemas is internal', 'delete: { topics: [_schemas] }'],
  ['require group', 'applications: { a: { kind: queue, topics: [a] } }'],
  ['exactly one of', 'acls: [{ user: a, topic: a, group: a, allow: [read] }]'],
  [':1: The file cannot be read', 'schemas: { a: { file: missing.avsc } }'],
  ['no YAML or JSON content', '# nothing\n'],
  ['larger than 4 MiB', '#'.repeat(4 * 1024 * 1024 + 1)],
  ['more than 32 levels', '['.repeat(1_000_000)],
  ['32 levels deep', '- '.repeat(1_000_000)],
  ['more than 1,000,000 values', `a0: &a0 x\n${ALIASES}`],
  ['has no anchor', 'topics: &a { b: *a }'],
])('rejects a file with "%s"', async (message, text) => {
  await expect(load(text)).rejects.toThrow(message)
})

it('reports all problems together', async () => {
  await expect(load('topic: {}\nusers: { a: {} }')).rejects.toThrow(
    /:1: .*Did you mean topics\?\n.*:2: a needs the key password/,
  )
})

it.each([
  'users: { a: { password: hunter2 } }',
  'users: { a: { password:hunter2 } }',
  'users: { a: { password: {hunter2} } }',
  'users: { a: { password: *hunter2 } }',
  'users:\n  a:\n    password: |hunter2\n',
  'connectors: { a: { config: { database.password: hunter2 } } }',
  'connectors: { a: { config: { url: "postgres://ann:hunter2@db/shop" } } }',
])('rejects the secret in %j without printing it', async (text) => {
  await expect(load(text)).rejects.toThrow(/^(?!.*hunter2).*c\.yaml:\d/s)
})

it.each([
  'jdbc:sqlserver://db:1433;user=ann@db',
  'postgres://db:${env:PORT}/shop?user=ann@db&password=${env:P}',
  'Plain required username="ann" password="${env:P}";',
  'Authorization: Bearer ${env:T}',
  'jdbc:oracle:thin:@//db:1521/shop',
])('finds no secret in %s', async (url) => {
  const { connectors } = await load(JSON.stringify({ connectors: { c: { config: { url } } } }))
  expect(connectors.declared.get('c')?.config.get('url')?.value).toBe(url)
})

it('merges a directory, with paths relative to each file, and keeps secrets out of the result', async () => {
  write('all/team/a.yml', 'schemas: { s: { file: order.json } }\nusers: { u: { password: { file: ..\\password } } }')
  write('all/team/order.json', '{"type":"record","name":"O","fields":[]}')
  write('all/password', '\uFEFFhunter2\r\n')
  write('all/b.json', '{\n\t"topics": {\n\t\t"b": {}\n\t}\n}')
  write('all/.github/ci.yaml', 'on: push')
  const file = await loadClusterFile(join(directory, 'all'))
  expect([...file.topics.declared.keys()]).toEqual(['b'])
  expect(file.schemas.declared.get('s')?.versions).toMatchObject([{ type: 'AVRO' }])
  expect(file.users.declared.get('u')?.password.read()).toBe('hunter2')
  expect(inspect(file, { depth: null })).not.toContain('hunter2')
})

it('reads a directory as Kubernetes mounts it, with the cluster files among its schemas', async () => {
  write('mount/..1/a.yaml', '---\ntopics: { a: &a { partitions: 2 } }\n...\n---\ntopics: { b: *a }\n---\n')
  write('mount/..1/schemas/a.yaml', 'schemas: { a: { file: order.json } }')
  write('mount/..1/schemas/z.json', '{ "schemas": { "z": { "file": "order.json" } } }')
  for (const name of ['order', 'unused'])
    write(`mount/..1/schemas/${name}.json`, '{ "$schema": "x", "type": "object" }')
  symlinkSync('..1', join(directory, 'mount/..data'))
  for (const name of ['a.yaml', 'schemas']) symlinkSync(`..data/${name}`, join(directory, 'mount', name))
  const { topics, schemas } = await loadClusterFile(join(directory, 'mount'))
  expect([...topics.declared.keys()]).toEqual(['a', 'b'])
  expect([...schemas.declared.keys()]).toEqual(['a', 'z'])
})

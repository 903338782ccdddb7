import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, input, jsonLines, run } from '../command.ts'

let cluster: TestCluster
let directory: string
let topics = 0

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true })
  directory = mkdtempSync(join(tmpdir(), 'millrace-formats-'))
})
afterAll(async () => {
  await cluster.close()
  rmSync(directory, { recursive: true })
})

async function newTopic(): Promise<string> {
  const name = `topic-${++topics}`
  await cluster.client.admin.createTopic({ name, partitions: 1 })
  return name
}

function file(name: string, content: string): string {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

function produce(topic: string, lines: string | Buffer, ...args: string[]): Promise<Ended> {
  const at = [...connectTo(cluster), '--registry', cluster.registry]
  return run(['produce', topic, ...args, ...at], input([lines]))
}

async function consume(topic: string, ...args: string[]): Promise<string> {
  const { stdout } = await run(['consume', topic, '-e', ...args, ...connectTo(cluster)])
  return stdout
}

const ORDER = JSON.stringify({
  type: 'record',
  name: 'Order',
  namespace: 'shop',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'paidAt', type: ['null', { type: 'long', logicalType: 'timestamp-micros' }], default: null },
  ],
})

describe('records with a schema', () => {
  it('are written from JSON and printed as JSON, with the schema of a file or the latest one', async () => {
    const topic = await newTopic()
    const order = '{"id":9007199254740993,"paidAt":"2026-01-31T12:00:00.000001Z"}'
    await produce(topic, `${order}\n`, '--schema', file('order.avsc', ORDER))
    await produce(topic, '{"id":2}\n', '--value-format', 'avro')
    const lines = `${order}\n{"id":2,"paidAt":null}\n`
    expect(await consume(topic, '--registry', cluster.registry)).toBe(lines)
    expect(await consume(topic, '--value-format', 'avro', '--registry', cluster.registry)).toBe(lines)
    expect(await consume(topic, '--tail', '1', '--registry', cluster.registry)).toBe('{"id":2,"paidAt":null}\n')
    const text = await consume(topic, '--json', '--registry', cluster.registry)
    expect(text).toContain(`"key":null,"value":${order},"headers":[],"valueSchemaId":`)
    // Without any schema option, the raw bytes are printed.
    expect(await consume(topic, '--json')).toMatch(/"value":\{"base64":"AAAAA/)
  })

  it.each([
    ['order.proto', 'syntax = "proto3"; message Order { int64 id = 1; }', 'protobuf'],
    ['order.json', '{"title":"Order","type":"object","properties":{"id":{"type":"integer"}}}', 'json-schema'],
  ])('can have a schema in %s', async (name, schema, format) => {
    const topic = await newTopic()
    await produce(topic, '{"id":1}\n', '--schema', file(name, schema))
    expect(await consume(topic, '--value-format', format, '--registry', cluster.registry)).toBe('{"id":1}\n')
    const others = format === 'protobuf' ? 'avro' : 'protobuf'
    const { code, stderr } = await produce(topic, '{"id":1}\n', '--value-format', others)
    expect(code).toBe(1)
    expect(stderr).toMatch(/schema \d+ is a schema of .*, not of [^]*Use --value-format/)
  })

  it('are read without the length before Avro bytes only with --bytes-with-length', async () => {
    const topic = await newTopic()
    await produce(topic, '{"base64":"BAcI"}\n', '--schema', file('bytes.avsc', '"bytes"'))
    expect(await consume(topic, '--registry', cluster.registry)).toBe('{"base64":"BAcI"}\n')
    const options = ['--bytes-with-length', '--registry', cluster.registry]
    expect(await consume(topic, ...options)).toBe('{"base64":"Bwg="}\n')
    const { stdout } = await run(['query', `select value from "${topic}"`, ...options, ...connectTo(cluster)])
    expect(stdout).toContain('Bwg=')
  })

  it('can have text or another schema as the key', async () => {
    const topic = await newTopic()
    const schemas = ['--schema', file('order.avsc', ORDER), '--key-schema', file('key.avsc', '"string"')]
    await produce(topic, '"a"|{"id":1}\nNULL|{"id":2}\n"b"|NULL\n', '-K', '|', '--null', 'NULL', ...schemas)
    await produce(topic, 'c|{"id":3}\n', '-K', '|', '--value-format', 'avro')
    const wanted = '"a"|{"id":1,"paidAt":null}\nNULL|{"id":2,"paidAt":null}\n"b"|NULL\nc|{"id":3,"paidAt":null}\n'
    expect(await consume(topic, '--registry', cluster.registry, '-K', '|', '--null', 'NULL')).toBe(wanted)
    await produce(topic, '', '--key', 'd', '--value', '{"id":4}', '--value-format', 'avro')
    expect(await consume(topic, '--tail', '1', '-K', '|', '--registry', cluster.registry)).toMatch(/^d\|\{"id":4,/)
  })
})

describe('a line that does not match the schema', () => {
  it('is refused instead of being stored as a nearby value', async () => {
    const topic = await newTopic()
    const fields = [
      { name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 38, scale: 18 } },
      { name: 'day', type: { type: 'int', logicalType: 'date' } },
    ]
    const schema = file('payment.avsc', JSON.stringify({ type: 'record', name: 'Payment', fields }))
    const lines = '{"amount":1.123456789012345678,"day":"2026-03-04"}\n{"amount":"1.5","day":"2026-02-30"}\n'
    const { code, stderr } = await produce(topic, lines, '--schema', schema)
    expect([code, stderr]).toEqual([1, expect.stringMatching(/Line 2: .*day must be date, not "2026-02-30"/)])
    const stored = await consume(topic, '--registry', cluster.registry)
    expect(stored).toBe('{"amount":"1.123456789012345678","day":"2026-03-04"}\n')
  })

  it('is reported with its field, and the others are written', async () => {
    const topic = await newTopic()
    const lines = '{"id":1}\n{"id":"two"}\n{"id":3,"paidat":null}\n{"id":4\n{"id":5}\n'
    const ended = await produce(topic, lines, '--json', '--schema', file('order.avsc', ORDER))
    expect(ended.code).toBe(1)
    expect(jsonLines(ended)).toMatchObject([
      { offset: 0 },
      { line: 2, error: expect.stringMatching(/id must be long, not "two"/) as string },
      { line: 3, error: expect.stringMatching(/has no field paidat; did you mean paidAt\?/) as string },
      { line: 4, error: expect.stringMatching(/is not JSON/) as string },
      { offset: 1 },
      { written: 2, notWritten: 3, firstNotWritten: 2 },
    ])
    expect(ended.stderr).toMatch(/3 records were not written: input lines 2, 3, 4\.\nLine 2: .*id must be long/)
  })
})

it('produce skips a line of spaces between lines of JSON', async () => {
  const topic = await newTopic()
  const schema = ['--schema', file('name.avsc', '"string"')]
  expect(await produce(topic, Buffer.from('"a"\n   \n"b"\n'), ...schema)).toMatchObject({ code: 0 })
  expect(await consume(topic, '--registry', cluster.registry)).toBe('"a"\n"b"\n')
})

describe('a line in another encoding', () => {
  it('is refused, because its text would be lost, or converted', async () => {
    const topic = await newTopic()
    const schema = ['--schema', file('name.avsc', '"string"')]
    const line = Buffer.from('"M\u00fcller"\n', 'latin1')
    const { code, stderr } = await produce(topic, line, ...schema)
    expect(code).toBe(1)
    expect(stderr).toMatch(/input line 1\.\nLine 1: the line is not in UTF-8\nSpecify its encoding: --encoding/)
    await produce(topic, line, ...schema, '--encoding', 'windows-1252')
    expect(await consume(topic, '--registry', cluster.registry)).toBe('"M\u00fcller"\n')
  })
})

describe('a record that cannot be decoded', () => {
  it('is shown with its error, and the next ones follow', async () => {
    const topic = await newTopic()
    const registry = ['--registry', cluster.registry]
    await produce(topic, '{"id":1}\n', '--schema', file('order.avsc', ORDER))
    const value = Buffer.from((JSON.parse(await consume(topic, '--json')) as { value: string }).value)
    const unknown = Buffer.from([0, 0, 1, 0, 0, 2])
    const damaged = Buffer.from([...value.subarray(0, 5), 0xff])
    const number = Buffer.from([0, 0, 0, 0, 0, 0, 0, 7])
    await cluster.client
      .producer()
      .sendAll([unknown, damaged, number, 'text', value].map((payload) => ({ topic, value: payload })))
    const lines = (await consume(topic, '--value-format', 'avro', ...registry)).trimEnd().split('\n')
    const parsed = lines.map((line) => JSON.parse(line) as object)
    expect(parsed).toMatchObject([
      { id: 1 },
      { error: expect.stringMatching(/65536.*not found/) as string, base64: unknown.toString('base64') },
      { error: expect.stringMatching(/do not match their Avro schema/) as string },
      { error: 'it was not written with a schema registry' },
      { error: 'it was not written with a schema registry' },
      { id: 1 },
    ])
    const all = await consume(topic, '--decode', '--json', ...registry)
    const records = jsonLines<{ value: unknown; valueError?: string }>({ code: 0, stdout: all, stderr: '' })
    expect(records.map((record) => [record.value, record.valueError !== undefined])).toEqual([
      [{ id: 1, paidAt: null }, false],
      [unknown.toString(), true],
      [{ base64: damaged.toString('base64') }, true],
      [number.toString(), false],
      ['text', false],
      [{ id: 1, paidAt: null }, false],
    ])
  })

  it('ends the command if the registry cannot be reached', async () => {
    const topic = await newTopic()
    await produce(topic, '{"id":1}\n', '--schema', file('order.avsc', ORDER))
    const [port] = await freePorts(1)
    const args = ['consume', topic, '-e', '--registry', `http://127.0.0.1:${port}`, ...connectTo(cluster)]
    const { code, stderr } = await run(args)
    expect(code).toBe(1)
    expect(stderr).toMatch(/cannot reach the schema registry at [^]*--registry/)
  })
})

it.each([
  [['consume', 't', '--value-format', 'xml'], /--value-format: "xml" is unknown[^]*avro, protobuf or json-schema/],
  [['produce', 't', '--registry', 'http://x'], /--registry needs a format/],
  [['produce', 't', '--message', 'Order'], /--message needs a schema/],
  [['produce', 't', '--reference', 'a'], /--reference needs --schema/],
])('%j exits with 2', async (args, problem) => {
  const { code, stderr } = await run([...args, ...connectTo(cluster)])
  expect(stderr).toMatch(problem)
  expect(code).toBe(2)
})

it('dead-letters show decodes schemas, and prints the bytes if the registry is unavailable', async () => {
  const topic = await newTopic()
  const schema = ['--value-format', 'avro', '--schema', file('dead.avsc', ORDER)]
  expect(await produce(topic, '{"id":7}\n', ...schema)).toMatchObject({ code: 0 })
  const show = (url: string, ...args: string[]): Promise<Ended> => {
    const config = file('dead.properties', `schema.registry.url=${url}\n`)
    return run(['dead-letters', 'show', topic, '--command-config', config, ...args, ...connectTo(cluster)])
  }
  expect((await show(cluster.registry)).stdout).toContain('Value        {"id":7,"paidAt":null}')
  expect(jsonLines(await show(cluster.registry, '--json', '--decode'))).toMatchObject([{ value: { id: 7 } }])
  expect(jsonLines(await show(cluster.registry, '--json'))).toMatchObject([{ value: expect.any(String) }])
  const [port] = await freePorts(1)
  expect(await show(`http://127.0.0.1:${port}`)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Value  '),
    stderr: expect.stringContaining('not decoded'),
  })
})

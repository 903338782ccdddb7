import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, input, jsonLines, openInput, run, start } from '../command.ts'

let cluster: TestCluster
let at: string[]
let topics = 0

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  at = connectTo(cluster)
})

afterAll(async () => {
  await cluster.close()
})

async function newTopic(configs: Readonly<Record<string, string>> = {}): Promise<string> {
  const name = `topic-${++topics}`
  await cluster.client.admin.createTopic({ name, partitions: 1, configs })
  return name
}

async function read(topic: string, ...options: string[]): Promise<string> {
  return (await run(['consume', topic, '-e', ...options, ...at])).stdout
}

const SMALL = { 'max.message.bytes': '200' }
const LONG = 'x'.repeat(300)

describe('a line that is too large', () => {
  it('is reported with its number, and the other lines are written', async () => {
    const topic = await newTopic(SMALL)
    const lines = input([`one\n\n${LONG}\ntwo\n`, `three\n${LONG}`])
    const { code, stdout, stderr } = await run(['produce', topic, ...at], lines)
    expect(stderr).toMatch(
      /^3 records written in .*\n2 records were not written: input lines 3, 6\.\nLine 3: .*max\.message\.bytes/,
    )
    expect(stderr).toContain('Raise max.message.bytes of the topic, or send smaller records.')
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
    expect(await read(topic)).toBe('one\ntwo\nthree\n')
  })

  it('has its own line of JSON in the order of the input, and the last line has the totals', async () => {
    const topic = await newTopic(SMALL)
    const ended = await run(['produce', topic, '--json', ...at], input([`one\n${LONG}\ntwo\n`]))
    expect(jsonLines(ended)).toEqual([
      { topic, partition: 0, offset: 0, timestamp: expect.any(Number) as number },
      { line: 2, error: expect.stringContaining('max.message.bytes') as string },
      { topic, partition: 0, offset: 1, timestamp: expect.any(Number) as number },
      { written: 2, notWritten: 1, firstNotWritten: 2, unreadFrom: null },
    ])
    expect(ended.code).toBe(1)
  })

  it('is skipped without being kept in memory if it is longer than 100 MiB', async () => {
    const topic = await newTopic()
    const piece = Buffer.alloc(4 * 1024 * 1024, 'x')
    const lines = input(['one\n', ...Array.from({ length: 26 }, () => piece), '\ntwo\n'])
    const { code, stderr } = await run(['produce', topic, ...at], lines)
    expect(stderr).toMatch(
      /^2 records written in .*\n1 record was not written: input line 2\.\nLine 2: the line is longer than 100 MiB/,
    )
    expect(code).toBe(1)
    expect(await read(topic)).toBe('one\ntwo\n')
  })
})

describe('input that is not sent', () => {
  it('is reported with its first line when a signal stops the command', async () => {
    const topic = await newTopic()
    const produce = start(['produce', topic, '--json', ...at], { stdin: openInput('one\ntwo\nthr') })
    await produce.stdout.until('\n')
    produce.kill('SIGTERM')
    const { code, stdout, stderr } = await produce.ended
    expect(stderr).toMatch(/^2 records written in .*\nThe input was not read from line 3 on\.\n$/)
    expect(stdout).toMatch(/\{"written":2,"notWritten":0,"firstNotWritten":3,"unreadFrom":3\}\n$/)
    expect(code).toBe(143)
  })
})

describe('the key separator', () => {
  it.each([
    ['\\t', '\t'],
    ['\\x1f|', '\x1f|'],
    ['\\\\t', '\\t'],
    ['\\', '\\'],
  ])("%s supports kcat's escapes, for writing and reading", async (given, meant) => {
    const topic = await newTopic()
    await run(['produce', topic, '-K', given, ...at], input([`a${meant}b\n`]))
    expect(await read(topic, '-K', '=')).toBe('a=b\n')
    expect(await read(topic, '-K', given)).toBe(`a${meant}b\n`)
  })

  it('cannot be a line ending', async () => {
    const { code, stderr } = await run(['produce', 't', '-K', '\\n', ...at])
    expect([code, stderr]).toEqual([2, expect.stringContaining('has a newline')])
  })
})

describe('input that is not one record per line', () => {
  it.each([
    ['[\n  {\n    "id": 1\n  }\n]\n \n', /one JSON array, and each of its lines .*jq -c '\.\[\]'/],
    ['[{"id":1},\n{"id":2}]', /one JSON array, and each of its lines/],
    ['[{"id":1},{"id":2}]\n', /one JSON array, and it became a single record/],
    ['{\n  "id": 1\n}\n', /multi-line JSON.*jq -c \./],
    ['[1,2]\n[3,4]\n', /^2 records written in .*\n$/],
    ['[2026-01-31] started\n[INFO] port [9092]\n', /^2 records written in .*\n$/],
  ])('is reported if it is one JSON document: %j', async (lines, said) => {
    const { code, stderr } = await run(['produce', await newTopic(), ...at], input([lines]))
    expect([code, stderr]).toEqual([0, expect.stringMatching(said)])
  })

  it('is reported if --value leaves it unread', async () => {
    const args = ['produce', await newTopic(), '--value', 'x', ...at]
    expect((await run(args, input({ file: import.meta.filename }))).stderr).toMatch(/ignored because --value/)
    expect((await run(args)).stderr).toBe('')
  })
})

describe('headers', () => {
  it('keep the whitespace in their values', async () => {
    const topic = await newTopic()
    await run(['produce', topic, '--value', 'x', '-H', 'a= 1 ', ...at])
    expect(await read(topic, '--headers')).toBe('a= 1 \tx\n')
  })

  it('may have the same name several times', async () => {
    const topic = await newTopic()
    await run(['produce', topic, '--value', 'x', '-H', 'a=1', '-H', 'b=2', '-H', 'a=3', ...at])
    expect(JSON.parse(await read(topic, '--json'))).toMatchObject({
      headers: [
        { key: 'a', value: '1' },
        { key: 'b', value: '2' },
        { key: 'a', value: '3' },
      ],
    })
    expect(await read(topic, '--headers')).toBe('a=1,b=2,a=3\tx\n')
    expect(await read(topic)).toBe('x\n')
  })
})

describe('--null', () => {
  it('writes tombstones from --value and from lines, and prints them', async () => {
    const topic = await newTopic({ 'cleanup.policy': 'compact' })
    await run(['produce', topic, '--key', 'k', '--value', 'NULL', '--null', 'NULL', ...at])
    await run(['produce', topic, '-K', ':', '--null', '', ...at], input(['k1:\nk2:v\n']))
    expect(await read(topic, '-K', ':', '--null', 'NULL')).toBe('k:NULL\nk1:NULL\nk2:v\n')
    const records = (await read(topic, '--json'))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as object)
    expect(records).toMatchObject([
      { key: 'k', value: null },
      { key: 'k1', value: null },
      { key: 'k2', value: 'v' },
    ])
  })

  it('makes empty keys null, which they are not by default', async () => {
    const topic = await newTopic()
    await run(['produce', topic, '-K', ':', ...at], input([':a\n']))
    await run(['produce', topic, '-K', ':', '--null', '', ...at], input([':a\n']))
    expect(await read(topic, '-K', ':', '--null', 'NULL')).toBe(':a\nNULL:a\n')
  })
})

describe('a text file', () => {
  const written = async (text: string | Buffer, ...options: string[]): Promise<{ said: string; values: string }> => {
    const topic = await newTopic()
    // Feed one byte at a time, because a pipe may split the text anywhere.
    const bytes = [...Buffer.from(text)].map((byte) => Buffer.from([byte]))
    const { stderr } = await run(['produce', topic, ...options, ...at], input(bytes))
    return { said: stderr, values: await read(topic, '-K', '=') }
  }
  const utf16 = Buffer.from('\uFEFFзаказ 1\r\nзаказ 2\r\n', 'utf16le')

  it.each([
    ['UTF-8', '\uFEFFзаказ 1\r\nзаказ 2\n'],
    ['UTF-16', utf16],
    ['UTF-16 with the high byte first', Buffer.from(utf16).swap16()],
  ])('from Windows in %s becomes records without the BOM and line endings', async (_, text) => {
    expect((await written(text)).values).toBe('=заказ 1\n=заказ 2\n')
  })

  it('in another encoding is written as it is, and the command says so', async () => {
    const latin1 = Buffer.from('one\r\nZürich\r\nGenève\r\n', 'latin1')
    const { said } = await written(latin1)
    expect(said).toContain('2 lines (the first is line 2) not in UTF-8, written as they are.')
    expect(await written(latin1, '--encoding', 'windows-1252')).toMatchObject({ values: '=one\n=Zürich\n=Genève\n' })
    expect((await written('one', '--encoding', 'martian')).said).toContain('--encoding: "martian" is not known.')
  })

  it('keeps every byte with --encoding bytes', async () => {
    const text = '\uFEFFone\r\ntwo\r\n'
    expect(await written(text, '--encoding', 'bytes')).toMatchObject({ values: '=\uFEFFone\r\n=two\r\n' })
  })

  it('may have lines of white space, which are records only where a line is nothing but a value', async () => {
    expect((await written('a:1\n  \t\nb:2\n', '-K', ':')).values).toBe('a=1\nb=2\n')
    const { said, values } = await written('a\n  \nb\n')
    expect(values).toBe('=a\n=  \n=b\n')
    expect(said).toContain('1 line (line 2) with only white space')
  })

  it('may have lines without the key separator, which are counted', async () => {
    const { said, values } = await written('k1:open\npaid\n\nk3:open\nsent\n', '-K', ':')
    expect(values).toBe('k1=open\n=paid\nk3=open\n=sent\n')
    expect(said).toContain('2 lines (the first is line 2) without the key separator ":", written with a null key.')
  })
})

it('a value can look like an option', async () => {
  const topic = await newTopic()
  for (const value of ['--topic=orders', '--topic'])
    expect(await run(['produce', '--topic', topic, '--value', value, ...at])).toMatchObject({ code: 0 })
  expect(await read(topic)).toBe('--topic=orders\n--topic\n')
})

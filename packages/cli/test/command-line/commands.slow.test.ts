import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { ended, startProcess, watchOutput } from '../cli-process.ts'
import { connectTo, input, jsonLines, run, start } from '../command.ts'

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

async function newTopic(partitions = 1): Promise<string> {
  const name = `topic-${++topics}`
  await cluster.client.admin.createTopic({ name, partitions })
  return name
}

async function values(topic: string): Promise<string[]> {
  const found: string[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
    found.push(Buffer.from(value ?? []).toString())
  return found
}

describe('millrace topic delete-records', () => {
  it('deletes the records before a time, before an offset, or all', async () => {
    const topic = await newTopic(2)
    const producer = cluster.client.producer()
    const day = (number: number): number => Date.UTC(2026, 0, number)
    for (const number of [1, 2, 3, 4])
      await producer.send({ topic, partition: number % 2, value: `${number}`, timestamp: day(number) })
    const before = async (...args: string[]): Promise<string[]> => {
      const { code } = await run(['topic', 'delete-records', '--yes', topic, '--before', ...args, ...at])
      expect(code).toBe(0)
      return (await values(topic)).toSorted()
    }
    expect(await before('2026-01-02T00:00:00Z')).toEqual(['2', '3', '4'])
    expect(await before('offset:1', '-p', '0')).toEqual(['3', '4'])
    expect(await before('latest')).toEqual([])
    const refused = await run(['topic', 'delete-records', '--yes', topic, '--before', 'offset:1', ...at])
    expect(refused.stderr).toContain('each of the 2 partitions has its own offsets')
  })
})

describe('millrace topic', () => {
  it('creates, lists, describes, alters and deletes topics', async () => {
    expect(await run(['topic', 'create', 'people', '-p', '2', '--config', 'retention.ms=1000', ...at])).toEqual({
      code: 0,
      stdout: 'Created topic people.\n',
      stderr: '',
    })
    expect((await run(['topic', 'list', ...at])).stdout).toMatch(/^TOPIC +PARTITIONS[^]*^people +2 +1 +0 +0$/m)
    const described = await run(['topic', 'describe', 'people', ...at])
    expect(described.stdout).toMatch(/^Topic people, id \S+\n {2}retention.ms=1000\nPARTITION +LEADER/)
    expect(described.stdout.trim().split('\n')).toHaveLength(5)
    const altered = await run([
      'topic',
      'alter',
      '--yes',
      'people',
      '-p',
      '3',
      '--delete-config',
      'retention.ms',
      ...at,
    ])
    expect(altered).toMatchObject({
      code: 0,
      stdout:
        'Changed topic people.\n  retention.ms: was 1 s (1000), is now the default, 7 days\n  partitions: was 2, is now 3\n',
    })
    expect((await cluster.client.admin.describeTopic('people')).partitions).toHaveLength(3)
    expect((await run(['topic', 'delete', '--yes', 'people', ...at])).stdout).toBe('Deleted topic people.\n')
  })

  it('completes a change that was interrupted after adding partitions', async () => {
    const topic = await newTopic(3)
    const alter = (...args: string[]) => run(['topic', 'alter', '--yes', topic, '-p', '3', ...args, ...at])
    expect(await alter('--config', 'retention.ms=1000')).toEqual({
      code: 0,
      stdout: `Changed topic ${topic}.\n  retention.ms: was 7 days (604800000), is now 1 s (1000)\n`,
      stderr: '',
    })
    const [found] = jsonLines(await run(['topic', 'describe', topic, '--json', ...at]))
    expect(found).toMatchObject({ configs: { 'retention.ms': '1000' }, partitions: [{}, {}, {}] })
    expect(await alter()).toEqual({ code: 0, stdout: `Topic ${topic} has 3 partitions already.\n`, stderr: '' })
  })

  it('alters both settings and partitions, or neither', async () => {
    const topic = await newTopic(2)
    for (const args of [
      ['--config', 'retention.ms=1000', '-p', '1'],
      ['--config', 'nonsense=1', '-p', '7'],
    ])
      expect(await run(['topic', 'alter', topic, ...args, ...at])).toMatchObject({ code: 1, stdout: '' })
    const [found] = jsonLines<{ partitions: unknown[] }>(await run(['topic', 'describe', topic, '--json', ...at]))
    expect(found).toMatchObject({ configs: {} })
    expect(found?.partitions.length).toBeLessThan(7)
  })

  it('shows which partitions have no leader', async () => {
    await using broken = await createTestCluster({ properties: { 'log.dirs': '/data,/more' } })
    const there = connectTo(broken)
    await broken.client.admin.createTopic({ name: 't', partitions: 2 })
    const unavailable = (...args: string[]) => run(['topic', 'describe', '--unavailable-partitions', ...args, ...there])
    expect(await unavailable()).toEqual({ code: 0, stdout: '', stderr: 'Every partition has a leader.\n' })
    await broken.stop(1)
    broken.failDisk(1, '/more')
    await broken.start(1)
    expect((await unavailable()).stdout).toMatch(/^TOPIC +PARTITION +REPLICAS +OFFLINE\nt +1 +1 +1\n$/)
    const [line] = jsonLines(await unavailable('t', '--json'))
    expect(line).toEqual({ topic: 't', partition: 1, replicas: [1], offlineReplicas: [1] })
  })

  it('prints one JSON value per line with --json', async () => {
    const json = async (...args: string[]) => jsonLines(await run(['topic', ...args, '--json', ...at]))
    expect(await json('create', 'j1', '-p', '2')).toEqual([{ topic: 'j1', created: true }])
    expect(await json('create', 'j1', '--if-not-exists')).toEqual([{ topic: 'j1', created: false }])
    expect(await json('list')).toContainEqual({
      topic: 'j1',
      partitions: 2,
      replicas: 1,
      underReplicated: 0,
      leaderless: 0,
    })
    expect(await json('alter', '--yes', 'j1', '--config', 'retention.ms=5')).toEqual([
      { topic: 'j1', configs: { 'retention.ms': '5' }, partitions: null },
    ])
    expect(await json('describe', 'j1')).toMatchObject([
      {
        topic: 'j1',
        internal: false,
        configs: { 'retention.ms': '5' },
        partitions: [{ partition: 0, leader: 1, earliest: 0, latest: 0 }, {}],
      },
    ])
    expect(await json('delete', '--yes', 'j1')).toEqual([{ topic: 'j1', deleted: true }])
  })

  it('exits with 1 after an error and says what to do', async () => {
    const topic = await newTopic()
    for (const [args, problem] of [
      [['create', topic], /already exists[^]*Choose another name/],
      [['create', 'a b'], /[^]*1 to 249 of the characters/],
      [['create', 'too-many', '-r', '9'], /at most as many replicas as there are brokers/],
      [['describe', 'nowhere'], /the topic does not exist[^]*Create the topic/],
      [['delete', 'nowhere'], /the topic does not exist/],
      [['alter', topic, '--config', 'nonsense=1'], /nonsense/],
    ] as const) {
      const { code, stdout, stderr } = await run(['topic', ...args, ...at])
      expect(stderr).toMatch(problem)
      expect({ code, stdout }).toEqual({ code: 1, stdout: '' })
    }
  })
})

describe('millrace health', () => {
  it('prints the number of running brokers', async () => {
    expect(await run(['health', ...at])).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/: 1 broker serves clients/) as string,
    })
    expect(jsonLines(await run(['health', '--json', ...at]))).toMatchObject([{ controllerId: 1, brokers: 1 }])
  })
})

describe('millrace produce', () => {
  it('writes one value with its key, headers and partition', async () => {
    const topic = await newTopic(2)
    const args = ['produce', topic, '--value', 'wärme', '--key', 'k', '-H', 'a=1', '-H', 'b=2', '-p', '1', ...at]
    expect(await run(args)).toEqual({ code: 0, stdout: 'Wrote offset 0 of partition 1.\n', stderr: '' })
    expect(jsonLines(await run([...args, '--json']))).toMatchObject([{ topic, partition: 1, offset: 1 }])
    const read = jsonLines(await run(['consume', topic, '-p', '1', '-e', '--json', ...at]))
    expect(read[0]).toEqual({
      topic,
      partition: 1,
      offset: 0,
      timestamp: expect.any(Number) as number,
      key: 'k',
      value: 'wärme',
      headers: [
        { key: 'a', value: '1' },
        { key: 'b', value: '2' },
      ],
    })
  })

  it('writes the lines of standard input in order, the last one without a newline too', async () => {
    const topic = await newTopic()
    const { code, stdout, stderr } = await run(['produce', topic, ...at], input(['one\n\ntwo\nthree']))
    expect({ code, stdout }).toEqual({ code: 0, stdout: '' })
    expect(stderr).toMatch(/^3 records written in /)
    expect(await values(topic)).toEqual(['one', 'two', 'three'])
  })

  it('splits lines into key and value, prints every offset with --json, and accepts every codec', async () => {
    const topic = await newTopic()
    for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
      const args = ['produce', topic, '--json', '-z', codec, ...at]
      expect(jsonLines(await run([...args, '--value', codec]))).toMatchObject([{ topic, partition: 0 }])
    }
    const positions = jsonLines(await run(['produce', topic, '-K', ':', '--json', ...at], input(['k:v:w\nplain\n'])))
    expect(positions).toMatchObject([{ offset: 5 }, { topic, partition: 0, offset: 6 }])
    const read = jsonLines(await run(['consume', topic, '-e', '--json', ...at]))
    expect(read.map(({ key, value }) => [key, value])).toEqual([
      ...['none', 'gzip', 'snappy', 'lz4', 'zstd'].map((codec) => [null, codec]),
      ['k', 'v:w'],
      [null, 'plain'],
    ])
    expect((await run(['consume', topic, '-e', '-f', 'offset:5', '-K', '|', ...at])).stdout).toBe('k|v:w\n|plain\n')
  })

  it('writes and reads bytes that are not text unchanged', async () => {
    const topic = await newTopic()
    const binary = Buffer.from([0xff, 0x00, 0xc3, 0x28, 0x0d])
    await run(['produce', topic, ...at], input([binary, '\n']))
    const consume = start(['consume', topic, '-e', ...at])
    await consume.ended
    expect(consume.stdout.bytes).toEqual(Buffer.concat([binary, Buffer.from('\n')]))
    const [record] = jsonLines(await run(['consume', topic, '-e', '--json', ...at]))
    expect(record?.['value']).toEqual({ base64: binary.toString('base64') })
  })
})

describe('millrace consume', () => {
  it('says how to read a topic that does not have the offset of --from', async () => {
    const topic = await newTopic()
    expect(await run(['produce', topic, ...at], input(['one']))).toMatchObject({
      stderr: expect.stringMatching(/^1 record written in /),
    })
    const { code, stderr } = await run(['consume', topic, '-f', 'offset:5', ...at])
    expect(stderr).toMatch(
      /offset 5 is not in its log\nUse --from earliest, or .*: millrace topic describe topic-\d+\n$/,
    )
    expect(code).toBe(1)
  })

  it('begins at the position in --from', async () => {
    const topic = await newTopic()
    const base = Date.parse('2026-01-31T12:00:00Z')
    const records = Array.from({ length: 10 }, (_, n) => ({ topic, value: `r${n}`, timestamp: base + n * 1_000 }))
    await cluster.client.producer().sendAll(records)
    const from = async (where: string): Promise<string> =>
      (await run(['consume', topic, '-e', '-f', where, ...at])).stdout
    expect((await from('earliest')).split('\n')).toHaveLength(11)
    expect(await from('latest')).toBe('')
    expect(await from('offset:8')).toBe('r8\nr9\n')
    expect(await from('2026-01-31T12:00:07.500Z')).toBe('r8\nr9\n')
    expect(await from(String(base + 9_000))).toBe('r9\n')
    const outside = await run(['consume', topic, '-e', '-c', '1', '-f', 'offset:99', ...at])
    expect(outside).toEqual({
      code: 0,
      stdout: '',
      stderr: 'No records were read: offset 99 is beyond the end offset 10.\n',
    })
    expect((await run(['consume', topic, '-e', '-f', 'offset:10', ...at])).stderr).toBe('')
    expect((await run(['consume', topic, '-c', '3', ...at])).stdout).toBe('r0\nr1\nr2\n')
    expect((await run(['consume', topic, '-c', '0', ...at])).stdout).toBe('')
  })

  it('prints the last records of all partitions despite offset gaps, and can keep following', async () => {
    const topic = await newTopic(2)
    const producer = cluster.client.producer({ transactionalId: 'gaps' })
    // Each transaction writes a marker, which takes up an offset.
    for (const at of [0, 1, 2, 3, 4, 5])
      await producer.transaction((tx) => tx.send({ topic, partition: at % 2, value: `${at}`, timestamp: 1_000 + at }))
    const tail = async (...args: string[]) => (await run(['consume', topic, '--tail', ...args, ...at])).stdout
    expect(await tail('3')).toBe('3\n4\n5\n')
    expect(await tail('2', '-p', '0')).toBe('2\n4\n')
    expect(await tail('100')).toBe('0\n1\n2\n3\n4\n5\n')
    expect(await tail('0')).toBe('')
    const missing = await run(['consume', topic, '--tail', '1', '-p', '7', ...at])
    expect(missing).toMatchObject({ code: 1, stderr: expect.stringContaining('it has partitions 0 to 1') })
    const follow = startProcess('consume', topic, '--tail', '1', '--follow', ...at)
    onTestFinished(() => void follow.kill('SIGKILL'))
    const end = ended(follow)
    const output = watchOutput(follow)
    await expect.poll(output).toContain('5\n')
    await producer.transaction((tx) => tx.send({ topic, value: 'new' }))
    await expect.poll(output).toContain('new\n')
    follow.kill('SIGINT')
    expect(await end).toEqual({ code: 0, stdout: '5\nnew\n', stderr: '' })
  })
})

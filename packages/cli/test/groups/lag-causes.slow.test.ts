import { execFileSync } from 'node:child_process'
import { json } from '@millrace/client'
import type { CheckResult, GroupLag, Skew } from '@millrace/diagnostics'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { connectTo, jsonLines, run } from '../command.ts'

const WAIT = { interval: 100, timeout: 60_000 }
let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ http: true, properties: { 'group.lag.interval.ms': '50' } })
})
afterAll(() => cluster?.close())
// `doctor` explains only ten groups.
afterEach(async () => {
  const { groups } = cluster.client.admin
  for (const { groupId, state } of await groups.list()) if (state === 'Empty') await groups.delete(groupId)
})

const millrace = (...args: string[]) => run([...args, ...connectTo(cluster)])
const lag = async (group: string) =>
  jsonLines<GroupLag & { skew: Skew | null }>(await millrace('group', 'lag', group, '--json'))[0]
const doctor = async (group: string) =>
  jsonLines<CheckResult>(await millrace('doctor', '--json')).filter(({ message }) =>
    message.includes(`Group ${group} `),
  )

async function fill(topic: string, values: readonly string[]): Promise<void> {
  await cluster.client.admin.createTopic({ name: topic, partitions: 1 })
  await cluster.send(
    topic,
    values.map((value) => ({ value })),
  )
}

describe.each(['classic', 'consumer'] as const)('with the %s protocol', (protocol) => {
  const consumer = (name: string) =>
    cluster.client.consumer({ group: name, topics: [name], from: 'earliest', protocol, value: json<number>() })

  test.each([0, 2])('a group names the undecodable record at offset %i, but not its content', async (offset) => {
    const name = `${protocol}-undecodable-${offset}`
    await fill(name, ['1', '2', '3'].with(offset, 'secret'))
    await expect(consumer(name).run(() => undefined)).rejects.toThrow('cannot be decoded')
    const message = `failed with DecodingError at offset ${offset} of partition 0 of topic ${name}`
    expect((await millrace('group', 'lag')).stdout).toContain(message)
    expect(await doctor(name)).toMatchObject([{ severity: 'problem', message: expect.stringContaining(message) }])
    expect(JSON.stringify(await lag(name))).not.toContain('secret')

    await cluster.client.admin.groups.alterOffsets(name, [{ topic: name, partition: 0, offset: 3 }])
    expect(await doctor(name)).toEqual([])
  })

  test('a group whose failed member is restarted again and again has stopped, until it gets past the record', async () => {
    const name = `${protocol}-crash-loop`
    await fill(name, ['1', 'secret', '3'])
    // Only the consumer protocol lets a static member give a reason.
    const identity = protocol === 'consumer' && { instanceId: 'one' }
    const options = { group: name, topics: [name], from: 'earliest', protocol, ...identity } as const
    for (const _ of [1, 2])
      await expect(cluster.client.consumer({ ...options, value: json() }).run(() => undefined)).rejects.toThrow(
        'decoded',
      )
    const release = Promise.withResolvers<void>()
    await using restarted = cluster.client.consumer(options)
    void restarted.run(() => release.promise)
    try {
      await expect.poll(() => lag(name), WAIT).toMatchObject({ members: 1, state: 'Stable', status: 'STOP' })
      const message = expect.stringContaining(`failed with DecodingError at offset 1 of partition 0 of topic ${name}`)
      expect(await doctor(name)).toMatchObject([{ severity: 'problem', message }])
    } finally {
      release.resolve()
    }
    await cluster.caughtUp(name)
    expect(await lag(name)).toMatchObject({ members: 1, stop: null })
  })

  test.each(['DecodingError', 'RangeError'])(
    'a transactional loop has reported its %s when it rejects',
    async (error) => {
      const name = `${protocol}-transactional-${error}`
      await fill(name, [error === 'RangeError' ? '1' : 'secret'])
      await using producer = cluster.client.producer({ transactionalId: name })
      const running = consumer(name).runInTransactions(producer, () => Promise.reject(new RangeError('secret')))
      await expect(running).rejects.toThrow(/secret|decoded/)
      // An application exits on the rejection, so the member must have left by then.
      expect((await cluster.client.admin.groups.describe([name]))[0]?.members).toEqual([])
      expect(await lag(name)).toMatchObject({ status: 'STOP', stop: { failure: { error, record: { offset: 0 } } } })
    },
  )

  test('a batch handler that fails blames its batch, and no record of it', async () => {
    const name = `${protocol}-batches`
    await fill(name, ['1', '2', '3', '4'])
    const failing = consumer(name).runBatches((batch) => {
      batch.markHandled(0)
      throw new RangeError('secret')
    })
    await expect(failing).rejects.toThrow('secret')
    const message = expect.stringContaining('failed with RangeError in the batch from offset 1 to 3 of partition 0')
    expect(await lag(name)).toMatchObject({
      stop: { failure: { record: null } },
      finding: { message, subject: { isCause: false } },
    })
  })

  test('a loop that is left twice at one record has stopped, but one that ends with a break has not', async () => {
    const name = `${protocol}-loop`
    await fill(name, ['1', '2', '3', '4'])
    const leaveAt = async (wanted: number): Promise<readonly string[]> => {
      for await (const { offset } of consumer(name)) if (offset === wanted) break
      return (await doctor(name)).filter(({ severity }) => severity === 'problem').map(({ message }) => message)
    }
    expect([await leaveAt(1), await leaveAt(2)]).toEqual([[], []])
    expect(await leaveAt(2)).toEqual([expect.stringMatching(/left its loop at offset 2 .* 2 times in a row/)])
  })

  test('a failure leaves the metadata of the application alone, and gives a manual consumer no offset', async () => {
    const name = `${protocol}-manual`
    await fill(name, ['1', '2'])
    const { groups } = cluster.client.admin
    const fail = (): Promise<void> =>
      cluster.client
        .consumer({ group: name, topics: [name], from: 'earliest', protocol, commit: 'manual' })
        .run(() => Promise.reject(new Error('secret')))
    await expect(fail()).rejects.toThrow('secret')
    expect(await groups.offsets(name)).toEqual([])
    await groups.alterOffsets(name, [{ topic: name, partition: 0, offset: 1, metadata: 'checkpoint 7' }])
    await expect(fail()).rejects.toThrow('secret')
    expect(await groups.offsets(name)).toMatchObject([{ offset: 1, metadata: 'checkpoint 7' }])
  })

  test('doctor does not warn about a batch job that has reached its end', async () => {
    const name = `${protocol}-batch`
    await fill(name, ['1'])
    await cluster.client
      .consumer({ group: name, topics: [name], from: 'earliest', protocol, until: 'end' })
      .run(() => undefined)
    await cluster.send(name, [{ value: '2' }])
    await expect.poll(() => lag(name), WAIT).toMatchObject({ members: 0, sumLag: 1 })
    expect(await doctor(name)).toEqual([])
    expect((await millrace('group', 'lag', name)).stdout).toContain('They wait for the next run of this batch job.')
  })

  test('a topic that the members no longer read gets only a warning, until its offsets are deleted', async () => {
    const [name, next] = [`${protocol}-dropped`, `${protocol}-next`]
    await fill(name, ['1', 'secret'])
    await fill(next, ['1'])
    await expect(consumer(name).run(() => undefined)).rejects.toThrow('cannot be decoded')
    await using deployed = cluster.client.consumer({ group: name, topics: [next], from: 'earliest', protocol })
    void deployed.run(() => undefined)
    await cluster.stable(name, { members: 1 })
    const message = `Group ${name} has no member that subscribes to topic ${name}, in which 1 record is unread. Earlier, a member failed with DecodingError at offset 1 of partition 0 of topic ${name}.`
    expect(await doctor(name)).toMatchObject([{ severity: 'warning', message }])
    expect(await lag(name)).toMatchObject({ finding: { severity: 'warning', message } })

    const deleteOffsets = (topic: string) => millrace('group', 'delete-offsets', name, '--topic', topic, '--yes')
    await expect.poll(async () => (await lag(name))?.partitions.map(({ topic }) => topic), WAIT).toContain(next)
    expect((await deleteOffsets(next)).stderr).toContain('subscribed')
    expect((await deleteOffsets(name)).stdout).toBe(`Deleted the offsets of group ${name} in topic ${name}.\n`)
    expect((await deleteOffsets(name)).stderr).toContain('has no offsets in topic')
    expect(await doctor(name)).toEqual([])
    expect(await lag(name)).toMatchObject({ finding: null })
  })

  test('a group names the error of its handler, until it runs again', async () => {
    const name = `${protocol}-handler`
    await fill(name, ['1', '2'])
    const failing = consumer(name).run({ retry: { attempts: 1 } }, ({ value }) => {
      if (value === 2) throw new RangeError('secret')
    })
    await expect(failing).rejects.toThrow('secret')
    const failure = { error: 'RangeError', record: { topic: name, partition: 0, offset: 1 } }
    expect(await lag(name)).toMatchObject({ status: 'STOP', stop: { failure } })

    const fixed = consumer(name)
    const running = fixed.run(() => undefined)
    await cluster.caughtUp(name)
    await fixed.close()
    await running
    await expect.poll(() => lag(name), WAIT).toMatchObject({ status: 'OK', sumLag: 0, stop: { failure: null } })

    await cluster.send(name, [{ value: '3' }])
    expect(await lag(name)).toMatchObject({ status: 'STOP', partitions: [{ status: 'STOP' }] })
    expect(await doctor(name)).toMatchObject([
      { severity: 'warning', message: expect.stringContaining('1 record is unread') },
    ])
  })
})

test.each([
  [
    'hot',
    (at: number) => ({ partition: 0, key: at % 4 === 0 ? `${at}` : 'acme' }),
    { hotKey: { key: '"acme"', records: 300 } },
  ],
  ['spread', (at: number) => ({ partition: 0, key: `${at}` }), { sampled: 400, hotKey: null }],
  ['keyless', () => ({ partition: 0 }), { sampled: 400, hotKey: null }],
  ['even', (at: number) => ({ partition: at % 2, key: 'acme' }), null],
])('a backlog of %s records has a hot key only if one key fills one partition', async (name, place, skew) => {
  const { client } = cluster
  await client.admin.createTopic({ name, partitions: 2 })
  const timestamp = Date.now() - 600_000
  await cluster.send(
    name,
    Array.from({ length: 400 }, (_, at) => ({ ...place(at), value: 'x', timestamp })),
  )
  await client.admin.groups.alterOffsets(
    name,
    [0, 1].map((partition) => ({ topic: name, partition, offset: 0 })),
  )
  await using consumer = client.consumer({ group: name, topics: [name], commit: 'manual' })
  void consumer.run(() => undefined)
  await expect.poll(() => lag(name), WAIT).toMatchObject({ members: 1, sumLag: 400, skew })
  await expect.poll(async () => (await lag(name))?.maxLagSeconds, WAIT).toBeGreaterThan(500)
  expect(JSON.stringify(await doctor(name)).includes('acme')).toBe(name === 'hot')
})

test('a group stays stopped through a restart of its coordinator, until it commits', async () => {
  await fill('restarted', ['1', 'secret'])
  const consumer = cluster.client.consumer({ group: '..', topics: ['restarted'], from: 'earliest', value: json() })
  await expect(consumer.run(() => undefined)).rejects.toThrow('cannot be decoded')
  await cluster.stop(1)
  await cluster.start(1)
  const subject = { topic: 'restarted', partition: 0, offset: 1, isCause: true }
  await expect.poll(() => lag('..'), WAIT).toMatchObject({ group: '..', status: 'STOP', finding: { subject } })
  expect(await doctor('..')).toMatchObject([{ severity: 'problem' }])
  await cluster.client.admin.groups.alterOffsets('..', [{ topic: 'restarted', partition: 0, offset: 2 }])
  expect(await doctor('..')).toEqual([])
})

test('doctor does not clear a group whose lag is unknown', async () => {
  await using other = await createTestCluster({ nodes: 3, http: true })
  const { admin } = other.client
  await admin.createTopic({ name: 'single', partitions: 1, replicationFactor: 1 })
  await admin.groups.alterOffsets('blind', [{ topic: 'single', partition: 0, offset: 0 }])
  await other.stop((await admin.describeTopic('single')).partitions[0]?.leader ?? 0)
  const { stdout } = await run(['doctor', ...connectTo(other)])
  expect(stdout).toContain('The lag of 1 group is unknown')
  expect(stdout).not.toContain('No group has stopped')
})

test.each(['-b', '--help', '-V'])('the commands of findings can be pasted for the name %s', async (name) => {
  await fill(name, ['1', 'secret'])
  const options = { group: name, from: 'earliest', value: json() } as const
  const paste = async (): Promise<string> => {
    const [, command] = /: millrace (.*)$/.exec((await doctor(name))[0]?.fix ?? '') ?? []
    const [first = '', ...words] = execFileSync('bash', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' })
      .trimEnd()
      .split('\n')
    const added = first === 'group' ? [...words.splice(0, 1), '--yes'] : []
    return (await run([first, ...added, ...connectTo(cluster), ...words])).stdout
  }
  await expect(cluster.client.consumer({ ...options, topics: [name] }).run(() => undefined)).rejects.toThrow('decoded')
  expect(await paste()).toContain('secret')
  await fill(`next${name}`, ['1'])
  await using deployed = cluster.client.consumer({ ...options, topics: [`next${name}`] })
  void deployed.run(() => undefined)
  await cluster.stable(name, { members: 1 })
  expect(await paste()).toBe(`Deleted the offsets of group ${name} in topic ${name}.\n`)
})

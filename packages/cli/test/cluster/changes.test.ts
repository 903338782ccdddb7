import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster

const changes = (...args: string[]): Promise<Ended> => run(['changes', ...args, ...connectTo(cluster)])

beforeAll(async () => {
  cluster = await createTestCluster({ properties: { 'changes.topic.enable': 'true' }, secured: false })
})

afterAll(() => cluster?.close())

describe('millrace changes', () => {
  it('lists changes with their details, by topic, user and time', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'orders' })
    await admin.alterTopicConfigs('orders', { 'retention.ms': '1000' })
    await admin.quotas.alter([{ entity: { user: 'bob' }, quotas: { producer_byte_rate: 1000 } }])
    await cluster.records('__changes', { count: 3 })
    expect((await changes()).stdout).toMatch(
      /^TIME +USER +PROGRAM +CHANGE +DETAILS\n\S+ +- +test-cluster at 127.0.0.1 +create topic orders +partitions: 1, .*\n.*alter topic orders +retention.ms: 1000\n.*create quota user=bob +producer_byte_rate: 1000\n$/,
    )
    expect(jsonLines(await changes('--json', '--topic', 'orders', '--since', '1h'))).toMatchObject([
      { user: null, changes: [{ action: 'create' }] },
      { user: null, changes: [{ action: 'alter', settings: [{ name: 'retention.ms', from: null, to: '1000' }] }] },
    ])
    expect((await changes('--topic', 'odrers')).stderr).toContain('There is no topic odrers.')
    expect(await changes('--user', 'alice')).toEqual({
      code: 0,
      stdout: '',
      stderr: 'No matching changes were found.\n',
    })
  })

  it('still lists the changes when a program has written something else into the topic', async () => {
    const client = createClient({ ...cluster.connection, clientId: '__admin_client' })
    const time = '2026-01-31T12:00:00.000Z'
    const others = ['text', { time, changes: [null] }, { time, changes: [{ settings: 1 }] }, { time: '?', changes: [] }]
    for (const value of others) await client.producer().send({ topic: '__changes', value: JSON.stringify(value) })
    await client.close()
    const { code, stdout, stderr } = await changes('--topic', 'orders')
    expect({ code, stderr }).toEqual({ code: 0, stderr: '4 records of __changes could not be read.\n' })
    expect(stdout).toContain('create topic orders')
  })

  it('suggests the user whose name was misspelled', async () => {
    await using client = createClient({ ...cluster.connection, clientId: '__admin_client' })
    const [change] = jsonLines(await changes('--json'))
    await client.producer().send({ topic: '__changes', value: JSON.stringify({ ...change, user: 'carol' }) })
    expect((await changes('--user', 'caroll')).stderr).toContain('Did you mean --user carol?')
    expect((await changes('--user', 'User:carol')).stderr).not.toContain('Did you mean')
  })

  it('refuses a time that it does not understand', async () => {
    const { code, stderr } = await changes('--since', 'yesterday')
    expect(code).toBe(2)
    expect(stderr).toContain('"yesterday" is neither a duration nor a time')
  })
})

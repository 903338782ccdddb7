import { MemoryLogger } from '@millrace/runtime'
import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { afterAll, afterEach, expect, it } from 'vitest'
import { connectTo, jsonLines, run } from '../command.ts'

const log = new MemoryLogger()
const cluster = await createTestCluster({ topics: { orders: {} }, properties: { 'log.level': 'warn' }, log: () => log })
const { admin } = cluster.client
const LOGGERS = { type: 'broker-logger', name: '1' } as const
const command = (...args: string[]) => run(['log', ...args, '--json', ...connectTo(cluster)])
const levels = async () => (await admin.nodes.logging(1)).levels
afterEach(() => command('level', 'default'))
afterAll(() => cluster.close())

it('the command and broker-loggers change the same levels', async () => {
  expect(jsonLines(await command('level', 'ERROR'))).toMatchObject([{ node: 1, levels: { broker: 'error' } }])
  await admin.configs.alter([{ ...LOGGERS, changes: { 'kafka.request.logger': 'TRACE' } }])
  const [entries = []] = await admin.configs.describe([LOGGERS])
  expect(entries[0]).toMatchObject({ name: 'root', value: 'ERROR', source: 'broker-logger', readOnly: false })
  expect(await levels()).toMatchObject({ root: 'error', requests: 'debug' })
  expect(log.lines.map(({ fields }) => fields['api'])).toContain('DescribeConfigs')
  await command('level', 'default')
  expect(new Set(Object.values(await levels()))).toEqual(new Set(['warn']))
})

it('an invalid or validated change of broker-loggers changes no level', async () => {
  const alter = (changes: object, validateOnly = false) =>
    admin.configs.alter([{ ...LOGGERS, changes: { root: 'OFF', ...changes } }], { validateOnly })
  await expect(alter({ nonsense: 'INFO' })).rejects.toThrow('there is no logger nonsense; use root')
  await expect(alter({ broker: 'LOUD' })).rejects.toThrow('must be one of DEBUG')
  await expect(alter({ broker: { append: 'INFO' } })).rejects.toThrow('only be set or deleted')
  await alter({}, true)
  expect(await levels()).toMatchObject({ root: 'warn' })
})

it('one request can change a log level and a stored setting', async () => {
  await admin.configs.alter([
    { ...LOGGERS, changes: { broker: 'INFO' } },
    { type: 'broker', name: '1', changes: { 'log.retention.ms': '123456' } },
  ])
  expect(await levels()).toMatchObject({ broker: 'info' })
  expect((await admin.nodes.report(1)).settings.broker).toEqual({ 'log.retention.ms': '123456' })
})

it('the requests of one client are logged without their records', async () => {
  expect(jsonLines(await command('requests', 'billing'))).toMatchObject([{ clients: [{ clientId: 'billing' }] }])
  log.lines.length = 0
  await using client = createClient({ ...cluster.connection, clientId: 'billing' })
  await client.producer().send({ topic: 'orders', key: 'hunter1', value: 'hunter2' })
  await cluster.send('orders', [{ value: 'other' }])
  const writes = log.lines.filter(({ level, fields }) => level === 'debug' && fields['api'] === 'Produce')
  expect(writes).toMatchObject([{ fields: { clientId: 'billing', topic: 'orders', error: 'NONE' } }])
  expect(JSON.stringify(log.lines)).not.toContain('hunter')
  expect(jsonLines(await command('requests', 'billing', '--stop'))).toMatchObject([{ clients: [] }])
})

it('unknown nodes and excessive durations are refused', async () => {
  const partial = await command('level', 'info', '--node', '1', '--node', '9')
  expect(partial).toMatchObject({ code: 1, stderr: expect.stringContaining('Node 9 is unknown') })
  expect(jsonLines(partial)).toMatchObject([{ node: 1, levels: { root: 'info' } }])
  expect(await command('requests', 'billing', '--for', '2h')).toMatchObject({ code: 2 })
  await expect(admin.nodes.profile(1, 61_000)).rejects.toThrow('at most 1 min')
})

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { SinkConnector, SourceConnector } from '../src/connector.ts'
import type { ConfigInfos } from '../src/rest/validation.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

const risky: SourceConnector = {
  kind: 'source',
  name: 'risky',
  version: '1',
  config: { delay: { type: 'INT', default: 0, doc: '' } },
  validate: ({ delay }) => (delay === 0 ? [{ key: 'delay', message: 'Rows can be missed.', severity: 'warning' }] : []),
  createTask: () => ({ poll: () => sleep(50, []) }),
}

const MODE = 'transforms.row.delete.tombstone.handling.mode'
const CONFIG = {
  name: 'own',
  'connector.class': 'risky',
  transforms: 'row',
  'transforms.row.type': 'ExtractNewRecordState',
}

it('guards warn in the validation and the status until the settings are safe, and strict guards refuse', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await using worker = await startTestWorker(cluster, { connectors: [risky] })
  const validated = (await ask(worker, 'PUT', '/connector-plugins/risky/config/validate', CONFIG)).body as ConfigInfos
  expect(validated.error_count).toBe(0)
  expect(validated.configs.flatMap(({ value }) => (value.warnings ? [value.name] : []))).toEqual(['delay', MODE])

  const strict = { ...CONFIG, 'strict.guards.enable': 'true' }
  for (const half of [{ delay: '1' }, { [MODE]: 'drop' }])
    expect(await ask(worker, 'PUT', '/connectors/own/config', { ...strict, ...half })).toMatchObject({ status: 400 })

  await create(worker, 'own', CONFIG)
  const status = async (): Promise<string> => JSON.stringify((await ask(worker, 'GET', '/connectors/own/status')).body)
  expect(await status()).toContain('warning: delay: Rows can be missed.')
  expect(await status()).toContain(`warning: ${MODE}: `)
  await ask(worker, 'PUT', '/connectors/own/config', { ...strict, delay: '1', [MODE]: 'drop' })
  await expect.poll(status).not.toContain('warning')
})

it('a strict worker is strict for each connector that has no value of its own', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const seen: unknown[] = []
  const start = async ({ properties }: { properties: Record<string, string> }) =>
    void seen.push(properties['strict.guards.enable'])
  const connectors = [{ ...risky, createTask: () => ({ start, poll: () => sleep(50, []) }) }]
  await using worker = await startTestWorker(cluster, { connectors, properties: { 'strict.guards.enable': 'true' } })
  expect(await ask(worker, 'PUT', '/connectors/own/config', CONFIG)).toMatchObject({ status: 400 })
  await create(worker, 'safe', { 'connector.class': 'risky', delay: '1' })
  await create(worker, 'own', { ...CONFIG, 'strict.guards.enable': 'false' })
  expect(seen).toEqual(['true', 'false'])
  expect((await ask(worker, 'GET', '/connectors/safe/config')).body).not.toHaveProperty(['strict.guards.enable'])
})

it('a sink reports a null that its converter replaces with a default', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const stored: Record<string, unknown[]> = { lenient: [], strict: [], keeping: [] }
  const connectors = Object.entries(stored).map(([name, values]): SinkConnector => ({
    kind: 'sink',
    name,
    version: '1',
    config: {},
    createTask: () => ({ put: async (records) => void values.push(...records.map(({ value }) => value.value)) }),
  }))
  await using worker = await startTestWorker(cluster, { connectors })
  await cluster.client.admin.createTopic({ name: 'rows', partitions: 1 })
  const schema = { type: 'struct', fields: [{ field: 'n', type: 'int32', optional: true, default: 7 }] }
  await using producer = cluster.client.producer()
  await producer.sendAll(
    [1, null, 2].map((n) => ({ topic: 'rows', value: JSON.stringify({ schema, payload: { n } }) })),
  )
  const lenient = { topics: 'rows', 'value.converter': 'JsonConverter', 'errors.tolerance': 'all' }
  const strict = { ...lenient, 'strict.guards.enable': 'true' }
  const keeping = { ...strict, 'value.converter.replace.null.with.default': 'false' }
  for (const [name, config] of Object.entries({ lenient, strict, keeping }))
    await create(worker, name, { ...config, 'connector.class': name })

  const rows = (...all: (number | null)[]) => all.map((n) => ({ n }))
  await expect.poll(() => stored).toEqual({ lenient: rows(1, 7, 2), strict: rows(1, 2), keeping: rows(1, null, 2) })
  const status = async (name: string) => JSON.stringify((await ask(worker, 'GET', `/connectors/${name}/status`)).body)
  await expect.poll(() => status('lenient')).toContain("rows.n: A null becomes the field's default")
  expect(await status('keeping')).not.toContain('warning')
})

import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { SourceConnector } from '../src/connector.ts'
import type { ConfigInfos } from '../src/rest/validation.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

const slow: SourceConnector = {
  kind: 'source',
  name: 'slow',
  version: '1',
  config: { delay: { type: 'INT', default: 0, doc: '' } },
  validate: ({ delay }) => (delay === 0 ? [{ key: 'delay', message: 'Polls are frequent.', severity: 'warning' }] : []),
  createTask: () => ({ poll: () => sleep(50, []) }),
}

it("a connector's warning is in the validation and the status", async () => {
  const config = { name: 'own', 'connector.class': 'slow' }
  await using cluster = await startCluster({ nodes: 1 })
  await using worker = await startTestWorker(cluster, { connectors: [slow] })
  const validated = (await ask(worker, 'PUT', '/connector-plugins/slow/config/validate', config)).body as ConfigInfos
  expect(validated.error_count).toBe(0)
  expect(validated.configs.flatMap(({ value }) => (value.warnings ? [value.name] : []))).toEqual(['delay'])

  await create(worker, 'own', config)
  const status = async (): Promise<string> => JSON.stringify((await ask(worker, 'GET', '/connectors/own/status')).body)
  expect(await status()).toContain('warning: delay: Polls are frequent.')
  await ask(worker, 'PUT', '/connectors/own/config', { ...config, delay: '1' })
  await expect.poll(status).not.toContain('warning')
})

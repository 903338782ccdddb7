import { expect, it } from 'vitest'
import { readWorkerConfig } from '../src/index.ts'
import { startCluster, startTestWorker, workerProperties } from './workers.ts'

const MIB = 1024 * 1024

it('all tasks of a worker have 256 MiB together', () => {
  const { config } = readWorkerConfig(workerProperties(['127.0.0.1:9092']))
  expect(config['memory.bytes']).toBe(256 * MIB)
})

it('a request to the REST API has at most 16 MiB', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const worker = await startTestWorker(cluster)
  const statusOf = async (bytes: number): Promise<number> => {
    const [start, end] = ['{"connector.class":"none","note":"', '"}']
    const body = start + 'x'.repeat(bytes - start.length - end.length) + end
    const headers = { 'content-type': 'application/json' }
    return (await fetch(`${worker.url}/connectors/c/config`, { method: 'PUT', headers, body })).status
  }
  try {
    expect([await statusOf(16 * MIB), await statusOf(16 * MIB + 1)]).toEqual([400, 413])
  } finally {
    await worker.stop()
  }
})

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Logger } from '@millrace/base'
import { readWorkerConfig, startWorker } from '@millrace/connect'
import { streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'

const ignore = (): void => undefined
const SILENT: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => SILENT }

export interface LivePipeline extends AsyncDisposable {
  /** The output directory of the sink `reports`, which fails until the directory exists. */
  readonly missing: string
}

/**
 * Starts a sample pipeline. The connector `shop-file` writes `shipments`, the application `delays` turns that into
 * `late-shipments`, and the sink `reports` fails.
 */
export async function startPipeline({
  connection,
  clientProperties,
}: Pick<TestCluster, 'connection' | 'clientProperties'>): Promise<LivePipeline> {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-console-'))
  const missing = join(directory, 'reports')
  await writeFile(join(directory, 'shipments.txt'), 'one\ntwo\n')
  const text = 'org.apache.kafka.connect.storage.StringConverter'
  const storage = ['config', 'offset', 'status'].flatMap((kind) => [
    [`${kind}.storage.topic`, `connect-${kind}`],
    [`${kind}.storage.replication.factor`, '1'],
  ])
  const properties = {
    ...(Object.fromEntries(storage) as Record<string, string>),
    ...clientProperties,
    'group.id': 'connect-workers',
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1',
    listeners: 'http://127.0.0.1:0',
    'key.converter': text,
    'value.converter': text,
  }
  const worker = await startWorker({ config: readWorkerConfig(properties).config, log: SILENT })
  const create = async (name: string, config: object): Promise<void> => {
    const headers = { 'content-type': 'application/json' }
    const body = JSON.stringify({ name, ...config })
    const answer = await fetch(`${worker.url}/connectors/${name}/config`, { method: 'PUT', headers, body })
    if (!answer.ok) throw new Error(await answer.text())
  }
  await create('shop-file', {
    'connector.class': 'file-source',
    file: join(directory, 'shipments.txt'),
    topic: 'shipments',
  })
  await create('reports', { 'connector.class': 'file-sink', file: join(missing, 'out.txt'), topics: 'late-shipments' })
  const app = streams('delays')
  app.stream('shipments').to('late-shipments')
  const application = await app.run({ ...connection, stateDir: join(directory, 'state') })
  return {
    missing,
    [Symbol.asyncDispose]: async () => {
      await application.close()
      await worker[Symbol.asyncDispose]()
      await rm(directory, { recursive: true, force: true })
    },
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ProcessNode, ServerProcess } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { Bucket } from './bucket.ts'
import { type DatabaseName } from '../../harness/databases/connection.ts'
import { FEW_PARTITIONS } from '../../harness/databases/small-cluster.ts'
import { type Database, startDatabase } from './databases.ts'

/** The processes that can be killed. `database` means all databases of the run. */
export const PARTS = ['worker', 'database', 'broker', 's3'] as const
export type Part = (typeof PARTS)[number]

const BROKERS = 3
const SESSION_MS = 10_000

/** A cluster, a worker, databases and an S3 server, all in processes of their own. */
export class Fixture {
  readonly cluster: Cluster
  readonly databases: readonly Database[]
  readonly bucket: Bucket
  readonly client: Client
  private readonly worker: KillableWorker

  private constructor(cluster: Cluster, worker: KillableWorker, stores: Pick<Fixture, 'databases' | 'bucket'>) {
    this.cluster = cluster
    this.worker = worker
    this.databases = stores.databases
    this.bucket = stores.bucket
    this.client = createClient({ bootstrap: cluster.bootstrap })
  }

  static async start(names: readonly DatabaseName[]): Promise<Fixture> {
    const settings = { ...FEW_PARTITIONS, 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.replication.factor': 3 }
    const lines = Object.entries(settings).map((entry) => entry.join('='))
    await using started = new AsyncDisposableStack()
    const cluster = started.adopt(await startCluster(BROKERS, lines), (resource) => resource.close())
    const bucket = started.adopt(await Bucket.start(), (resource) => resource.close())
    const databases: Database[] = []
    // Start the databases sequentially, so that they do not pick the same free port.
    for (const name of names)
      databases.push(started.adopt(await startDatabase(name), ({ server }) => server[Symbol.asyncDispose]()))
    const worker = await KillableWorker.create(cluster.directory)
    started.move()
    return new Fixture(cluster, worker, { databases, bucket })
  }

  /** Starts the worker again, with or without transactions for its sources. */
  configureWorker(isExact: boolean): Promise<void> {
    return this.worker.configure({ bootstrap: this.cluster.bootstrap, isExact, sessionMs: SESSION_MS })
  }

  /** Sends a request to the worker, retrying until both the worker and the cluster are ready. */
  ask(method: string, path: string, body?: object): Promise<unknown> {
    return this.worker.ask(method, path, body)
  }

  /** Kills one of the `PARTS` and restarts it after a pause. */
  async kill(part: Part, chance: () => number): Promise<void> {
    if (part === 'worker') await this.killProcess(this.worker.process, chance() * 1_000)
    else if (part === 'broker') {
      const node = this.cluster.nodes[Math.floor(chance() * BROKERS)] as ProcessNode
      await this.killProcess(node, chance() * 2_000)
    } else {
      const servers = part === 's3' ? [this.bucket.server] : this.databases.map(({ server }) => server)
      await Promise.all(servers.map((server) => server.kill()))
      await sleep(chance() * 1_000)
      await Promise.all(servers.map((server) => server.start()))
    }
  }

  /** Stops everything. If `keep` is set, the logs are not deleted. */
  async stop(keep: boolean): Promise<void> {
    await this.client.close()
    await this.worker.process.kill('SIGKILL')
    await Promise.all([this.bucket.close(), ...this.databases.map(({ server }) => server[Symbol.asyncDispose]())])
    await this.cluster.close({ keep })
  }

  private async killProcess(node: ServerProcess, pauseMs: number): Promise<void> {
    await node.kill('SIGKILL')
    await sleep(pauseMs)
    await node.start()
  }
}

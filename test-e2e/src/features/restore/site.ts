import { execFile } from 'node:child_process'
import { appendFileSync, rmSync } from 'node:fs'
import { promisify } from 'node:util'
import { type Client, createClient } from '@millrace/client'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { TestBucket } from '../../harness/cluster/test-bucket.ts'

const SETTINGS = [
  ...FEW_INTERNAL_PARTITIONS,
  'default.replication.factor=3',
  'min.insync.replicas=2',
  'group.initial.rebalance.delay.ms=0',
  'remote.log.manager.task.interval.ms=200',
  'remote.log.snapshot.interval.ms=2000',
  'remote.log.sweep.interval.ms=1000',
  'remote.log.owner.lease.ms=4000',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS;User:admin',
  'sasl.enabled.mechanisms=SCRAM-SHA-256',
  'inter.broker.listener.name=PLAINTEXT',
  'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
]

/** Three nodes with a bucket, ACLs, a SCRAM listener and a schema registry. */
export class Site {
  readonly bucket: TestBucket
  readonly cluster: ProcessCluster
  /** Whether the files of the nodes stay, as evidence. */
  hasFailed = true
  /** That of the registry, and then each node's for SCRAM. */
  private readonly ports: readonly number[]

  private constructor(bucket: TestBucket, cluster: ProcessCluster, ports: readonly number[]) {
    this.bucket = bucket
    this.cluster = cluster
    this.ports = ports
  }

  static async prepare(): Promise<Site> {
    const bucket = await TestBucket.start()
    const cluster = await ProcessCluster.prepare(3, SETTINGS, bucket.program)
    const ports = await freePorts(4)
    for (const { id, port, peerPort, configFile } of cluster.nodes) {
      const forClients = `PLAINTEXT://127.0.0.1:${port},LOGIN://127.0.0.1:${ports[id]}`
      appendFileSync(
        configFile,
        `listeners=${forClients},CONTROLLER://127.0.0.1:${peerPort}\nadvertised.listeners=${forClients}\n`,
      )
    }
    appendFileSync(cluster.node(1).configFile, `schema.registry.listener=127.0.0.1:${ports[0]}\n`)
    return new Site(bucket, cluster, ports)
  }

  client(): Client {
    return createClient({ bootstrap: this.cluster.bootstrap })
  }

  login(username: string, password: string): Client {
    return createClient({
      bootstrap: [`127.0.0.1:${this.ports[1]}`],
      sasl: { mechanism: 'SCRAM-SHA-256', username, password },
    })
  }

  /** Calls the schema registry as the SCRAM user `admin`. */
  async registry(path: string, body?: object): Promise<unknown> {
    const post = body && { method: 'POST', body: JSON.stringify(body) }
    const response = await fetch(`http://127.0.0.1:${this.ports[0]}${path}`, {
      ...post,
      headers: { 'content-type': 'application/json', authorization: `Basic ${btoa('admin:secret')}` },
      signal: AbortSignal.timeout(30_000),
    })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response.json()
  }

  /** Kills all nodes, and starts them with empty disks. */
  async wipe(): Promise<void> {
    await Promise.all(this.cluster.nodes.map((node) => node.kill('SIGKILL')))
    for (const { data } of this.cluster.nodes) rmSync(data, { recursive: true })
    await this.cluster.startAll()
  }

  /** The output of `millrace restore`. */
  async restore(...options: readonly string[]): Promise<string> {
    const args = [MAIN, 'restore', this.bucket.url, '-b', this.cluster.bootstrap.join(), ...options]
    return (await promisify(execFile)(process.execPath, args, { timeout: 300_000 })).stdout
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop(this.hasFailed || undefined)
    await this.bucket[Symbol.asyncDispose]()
  }
}

// Hosts the Millrace nodes of one JVM. Requests and responses are lines of JSON on the standard streams (`Nodes.java`).
import { createInterface } from 'node:readline'
import { getOrInsert, overrideLimits, unreachable } from '@millrace/base'
import type { Acl } from '@millrace/client'
import type { ClusterImage } from '@millrace/metadata'
import { apiByKey } from '@millrace/protocol'
import { DirectNetwork } from '@millrace/runtime'
import { inspectNode, type Node, preloadModules } from '@millrace/server'
import { HostedNode, type Texts } from './hosted-node.ts'

type Request = { readonly call: number; readonly cluster: string; readonly node: number } & (
  | { readonly operation: 'versions' | 'index' | 'isActive' | 'acls' | 'image' }
  | { readonly operation: 'start'; readonly settings: Texts; readonly principals: Texts }
  | { readonly operation: 'principals'; readonly principals: Texts }
  | { readonly operation: 'stop'; readonly graceMs: number }
  | { readonly operation: 'replica'; readonly topic: string; readonly partition: number }
  | { readonly operation: 'changeAcls'; readonly verb: 'create' | 'delete'; readonly acls: readonly Acl[] }
)

const API_KEYS = 200
const ANY_VERSION = 999
const clusters = new Map<string, { readonly network: DirectNetwork; readonly nodes: Map<number, HostedNode> }>()

function send(message: object): void {
  process.stdout.write(`${JSON.stringify(message)}\n`)
}

function report(note: string): void {
  send({ note })
}

async function handle(request: Request): Promise<unknown> {
  const { cluster: clusterId, node: id } = request
  const { network, nodes } = getOrInsert(clusters, clusterId, () => ({
    network: new DirectNetwork(),
    nodes: new Map(),
  }))
  const hosted = getOrInsert(nodes, id, () => new HostedNode({ name: `node${id}`, clusterId, network, report }))
  const running = (): readonly HostedNode[] => [...nodes.values()].filter(({ isRunning }) => isRunning)
  switch (request.operation) {
    case 'versions':
      return Array.from({ length: API_KEYS }, (_, key) => apiByKey(key)?.versions[1] ?? ANY_VERSION)
    case 'start':
      return hosted.start(request.settings, request.principals)
    case 'principals':
      return hosted.usePrincipals(request.principals)
    case 'stop':
      await hosted.stop(request.graceMs)
      return running().length === 0 && clusters.delete(clusterId)
    case 'index':
      return imageOf(hosted.node).index
    case 'isActive':
      return inspectNode(hosted.node).raft?.role === 'leader'
    case 'acls':
      return [...imageOf(hosted.node).acls]
    case 'image':
      return describeImage(imageOf(hosted.node))
    case 'replica':
      return hosted.isRunning ? describeReplica(hosted.node, request.topic, request.partition) : null
    case 'changeAcls': {
      const { node } = running().find((candidate) => candidate.node.broker !== null) ?? hosted
      await using client = (await node.openCluster()).client()
      return request.acls.length > 0 && (await client.admin.acls[request.verb](request.acls))
    }
    default:
      return unreachable(request, 'operation')
  }
}

function imageOf(node: Node): ClusterImage {
  const { broker, committed } = inspectNode(node)
  return broker?.image ?? (committed as ClusterImage)
}

function pick<T>(from: T, names: readonly (keyof T)[]): object {
  return Object.fromEntries(names.map((name) => [name, from[name]]))
}

function describeImage(image: ClusterImage): object {
  const partitionFields = ['partition', 'replicas', 'isr', 'elr', 'leader', 'leaderEpoch', 'partitionEpoch'] as const
  return {
    index: image.index,
    brokers: [...image.brokers.values()].map((broker) => pick(broker, ['id', 'epoch', 'rack', 'fenced', 'endpoints'])),
    topics: [...image.topics.values()].map(({ id, name, partitions }) => ({
      id,
      name,
      partitions: partitions.map((partition) => pick(partition, partitionFields)),
    })),
    configs: (['topic', 'broker', 'group'] as const).flatMap((kind) =>
      [...image.configured(kind)].flatMap(([name, all]) =>
        [...all].map(([key, value]) => ({ kind, name, key, value })),
      ),
    ),
  }
}

function describeReplica(node: Node, topic: string, partition: number): object | null {
  const replicas = [...(inspectNode(node).broker?.replicas() ?? [])]
  const replica = replicas.find((candidate) => candidate.topic === topic && candidate.partition === partition)
  if (replica === undefined) return null
  const { segments } = replica.log.inspection
  return {
    ...pick(replica.log, ['topicId', 'logStart', 'endOffset', 'sizeBytes']),
    ...pick(replica.machine, ['role', 'leaderEpoch', 'highWatermark']),
    directory: node.config.logDirs.find((path) => segments[0]?.logPath.startsWith(`${path}/`)),
    segments: segments.length,
  }
}

// This stands in for producer.id.expiration.check.interval.ms, which is internal to Kafka.
overrideLimits({ producerExpiryIntervalUs: 1_000_000 })
await preloadModules()
// A broken pipe means that the JVM has exited.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => process.exit(0))
process.on('uncaughtException', (error) => report(`crashed: ${error.stack}`))
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line) as Request
  handle(request).then(
    (value) => send({ call: request.call, value: value ?? null }),
    (error: unknown) => send({ call: request.call, error: String(error) }),
  )
}
process.exit(0)

// The image's default command reads deploy/server.properties, which describes the cluster of deploy/compose.yaml.
// Compose files that were written for Millrace rely on that file. Those for Kafka's images must not get its values.
import { ID_DISTANCE } from '@millrace/base'
import type { Property } from '@millrace/server'
import type { Draft } from './draft.ts'

export const OWN_VOLUME = '/var/lib/millrace'
/** An empty file in the log directories of a node that runs with Kafka's defaults. */
export const KAFKA_DEFAULTS = 'kafka-defaults'

const EXAMPLE: Readonly<Record<string, string>> = {
  'process.roles': 'broker,controller',
  'controller.quorum.voters': '1@n1:9093,2@n2:9093,3@n3:9093',
  listeners: 'INTERNAL://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093,HOST://0.0.0.0:19092',
  'listener.security.protocol.map': 'INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT',
  'controller.listener.names': 'CONTROLLER',
  'inter.broker.listener.name': 'INTERNAL',
  'schema.registry.listener': '0.0.0.0:8081',
  'log.dirs': `${OWN_VOLUME}/data`,
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
}

/** Whether this is the image's own file. The path proves nothing, because users mount their files over it. */
export function isExampleFile(file: readonly Property[]): boolean {
  return file.length === Object.keys(EXAMPLE).length && file.every(({ key, value }) => EXAMPLE[key] === value)
}

/** Whether the variables and flags build on the image's file, in a way that none of Kafka's images would accept. */
export function buildsOnExample(given: Draft, flags: readonly Property[]): boolean {
  const ids = ['node.id', 'broker.id']
  if (ids.some((key) => given.origin(key)?.startsWith('MILLRACE_'))) return true
  // `--nodes` passes high IDs to its additional nodes, which must come to the same result as the first one.
  const isAdditional = flags.some(({ key, value }) => key === 'console.listener' && value === '')
  if (flags.some(({ key, value }) => ids.includes(key) && !(isAdditional && Number(value) >= ID_DISTANCE))) return true
  if (given.nodeId === undefined || given.has('zookeeper.connect')) return false
  const advertised = given.listeners('advertised.listeners')
  const hosts = [given.container.variables['HOSTNAME'] ?? '', ...advertised.map(({ host }) => host)]
  if (!given.hasQuorum && hosts.some((host) => /^n\d+$/.test(host))) return true
  const named = advertised.filter(({ name }) => name === 'INTERNAL' || name === 'HOST')
  const needsProtocols = named.some(({ name }) => given.protocol(name) === name)
  return needsProtocols || (named.length === 2 && given.hasQuorum && !given.has('listeners'))
}

/**
 * Keeps the file's schema registry and replication for a service that has Kafka's variables, but Millrace's volume or
 * data from a start with that file. Its topics must not silently get fewer replicas or a lower `min.insync.replicas`.
 */
export function inheritFromExample(draft: Draft): void {
  if (!draft.hasQuorum) return
  draft.inherits = draft.container.mounts.some((point) => point.startsWith(OWN_VOLUME)) || hasUnmarkedData(draft)
  if (!draft.inherits) return
  const isCombined = draft.list('process.roles').length !== 1
  const isAlone = isCombined && draft.list('controller.quorum.voters').length === 1
  const replication = isAlone ? [] : ['default.replication.factor', 'min.insync.replicas']
  const keys = ['schema.registry.listener', ...replication].filter((key) => !draft.has(key))
  for (const key of keys) draft.set(key, EXAMPLE[key] as string)
  if (keys.length > 0)
    draft.warnings.push(
      `Because of its volume, this node keeps ${keys.map((key) => `${key}=${EXAMPLE[key]}`).join(', ')}. A node with a new volume can get Kafka's defaults, so set these in the variables of all nodes`,
    )
}

/** Whether the node has joined a cluster, but has never run with Kafka's defaults. */
function hasUnmarkedData({ container, logDirs }: Draft): boolean {
  const readAll = (name: string): readonly string[] =>
    logDirs.flatMap((directory) => {
      try {
        return container.read(`${directory}/${name}`) ?? []
      } catch {
        // The node reports a failed disk itself, and runs on the others.
        return []
      }
    })
  return readAll('meta.properties').some((text) => /^cluster\.id=/m.test(text)) && readAll(KAFKA_DEFAULTS).length === 0
}

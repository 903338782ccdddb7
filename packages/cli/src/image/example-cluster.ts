// The image's default command reads deploy/server.properties, which describes the cluster of deploy/compose.yaml.
// Compose files that were written for Millrace rely on that file. Those for Kafka's images must not get its values.
import { ID_DISTANCE } from '@millrace/base'
import type { Property } from '@millrace/server'
import type { Draft } from './draft.ts'

export const OWN_VOLUME = '/var/lib/millrace'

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
 * Keeps the file's schema registry and replication for a service that has Kafka's variables, but Millrace's volume.
 * Such a service was written for this image, and its new topics must not silently get fewer replicas.
 */
export function inheritFromExample(draft: Draft): void {
  if (!draft.hasQuorum || !draft.container.mounts.some((point) => point.startsWith(OWN_VOLUME))) return
  const isSoleVoter = draft.list('controller.quorum.voters').length === 1 && draft.get('process.roles') !== 'broker'
  const replication = isSoleVoter ? [] : ['default.replication.factor', 'min.insync.replicas']
  for (const key of ['schema.registry.listener', ...replication]) draft.setDefault(key, EXAMPLE[key] as string)
}

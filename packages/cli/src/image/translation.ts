// Translates a service that was written for the Kafka image of Apache, Confluent or Bitnami into the settings of a
// node. The translation is pure, and a setting that no rule supplies has Kafka's default.
import { environmentSettings, parseProperties, type Property } from '@millrace/server'
import { completeCredentials } from './credentials.ts'
import { type Container, Draft } from './draft.ts'
import { buildsOnExample, inheritFromExample, OWN_VOLUME } from './example-cluster.ts'
import { completeTopology } from './topology.ts'

/** The paths at which Kafka's images look for a mounted properties file. */
const MOUNTED_FILES = ['/mnt/shared', '/bitnami/kafka', '/opt/bitnami/kafka'].map(
  (directory) => `${directory}/config/server.properties`,
)
/** The data directories of Kafka's images. deploy/image/install creates them, so that new volumes are writable. */
const DATA_DIRECTORIES = ['/var/lib/kafka/data', '/bitnami/kafka/data', '/tmp/kraft-combined-logs', '/tmp/kafka-logs']
const OWN_DIRECTORY = `${OWN_VOLUME}/data`
/** The settings for which an empty value differs from no value. */
const MAY_BE_EMPTY = /(identification\.algorithm|expected\.audience|authorizer\.class\.name|\.listener)$/

export type Translation = Pick<Draft, 'settings' | 'problems' | 'warnings' | 'applied' | 'inherits'>

/** Returns the settings that replace the image's file and the variables, or null if the service relies on that file. */
export function translate(container: Container, flags: readonly Property[] = []): Translation | null {
  const given = [...mountedSettings(container), ...environmentSettings(container.variables).settings]
  const draft = new Draft(given.filter(isSet), container)
  if (buildsOnExample(draft, flags)) return null
  chooseDataDirectory(draft)
  inheritFromExample(draft)
  checkZooKeeper(draft)
  completeTopology(draft)
  completeCredentials(draft)
  return draft
}

function mountedSettings(container: Container): readonly Property[] {
  return MOUNTED_FILES.flatMap((path) =>
    parseProperties(container.read(path) ?? '').map((setting) => ({ ...setting, origin: `${path}:${setting.line}` })),
  )
}

function isSet({ key, value }: Property): boolean {
  return value.trim() === '' ? MAY_BE_EMPTY.test(key) : !(key === 'broker.id' && value === '-1')
}

/** Refuses a broker that expects to find others through ZooKeeper, because each would become a separate cluster. */
function checkZooKeeper(draft: Draft): void {
  const origin = draft.origin('zookeeper.connect')
  if (origin === undefined || draft.hasQuorum) return
  const evidence = findOtherBrokers(draft)
  const fix =
    'give each broker the same KAFKA_CONTROLLER_QUORUM_VOTERS, such as 1@kafka-1:9099,2@kafka-2:9099,3@kafka-3:9099'
  if (evidence === null)
    draft.warnings.push(`Millrace does not use ZooKeeper, so this broker is a cluster of its own. For several, ${fix}`)
  else
    draft.refuse(
      origin,
      `${evidence} indicates several brokers, but Millrace does not use ZooKeeper, so they would not find each other: ${fix}. If this is the only broker, remove this setting`,
    )
}

/** Returns the setting that shows that the broker is one of several, or null. */
function findOtherBrokers(draft: Draft): string | null {
  const offsets = 'offsets.topic.replication.factor'
  const keys = [
    offsets,
    'transaction.state.log.replication.factor',
    'default.replication.factor',
    'min.insync.replicas',
  ]
  const key = keys.find((key) => Number(draft.get(key)) > 1)
  if (key !== undefined) return `${key}=${draft.get(key)}`
  const id = Number(draft.nodeId)
  const hosts = draft.listeners('advertised.listeners').map(({ host }) => host)
  const isNumbered = hosts.some((host) => /^[a-z][^.]*[2-9](\.|$)/i.test(host))
  const member = hosts.find((host) => /^(kafka|broker)[_-]?0?[2-9](\.|$)/i.test(host))
  if (member !== undefined && draft.nodeId === undefined) return `the host name ${member}`
  // A single Kafka broker has no consumer groups unless its file lowers the replication factor of the offsets topic.
  return id > 1 && (isNumbered || (id < 10 && !draft.has(offsets))) ? `the broker ID ${id}` : null
}

/** Uses a volume at one of Kafka's paths. If Kafka has formatted it, the node refuses it before writing anything. */
function chooseDataDirectory(draft: Draft): void {
  const { container } = draft
  const mounts = container.mounts.filter((point) => point !== '/tmp')
  const isMounted = (path: string): boolean => mounts.some((point) => `${path}/`.startsWith(`${point}/`))
  const volumes = DATA_DIRECTORIES.filter(isMounted)
  const hasData = (path: string): boolean => container.read(`${path}/meta.properties`) !== null
  // The `log.dirs` of the image's file overrides `log.dir`, so a node that ran with that file has its data there.
  if (!draft.has('log.dirs') && (!draft.has('log.dir') || hasData(OWN_DIRECTORY)))
    draft.set('log.dirs', [OWN_DIRECTORY, ...volumes].find(hasData) ?? volumes[0] ?? OWN_DIRECTORY)
  const used = draft.logDirs
  if (volumes.length === 0 || used.some(isMounted)) return
  // A node that already has data there must start, or its records could not even be copied.
  if (used.some(hasData))
    draft.warnings.push(
      `The data is in ${used.join()}, not in the volume at ${volumes[0]}. To keep it when the container is removed, move it there and set KAFKA_LOG_DIRS`,
    )
  else
    draft.refuse(
      draft.origin(draft.has('log.dirs') ? 'log.dirs' : 'log.dir') as string,
      `${used.join()} is not in the volume at ${volumes[0]}, so the records would be deleted with the container: set KAFKA_LOG_DIRS=${volumes[0]}, or remove the volume`,
    )
}

import { formatAddress } from '@millrace/base'
import { parseProperties, readSettings } from '@millrace/server'
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { parseMounts } from '../../src/image/container.ts'
import { isExampleFile } from '../../src/image/example-cluster.ts'
import { translate } from '../../src/image/translation.ts'

interface Extras {
  readonly mounts?: readonly string[]
  readonly files?: Readonly<Record<string, string>>
  readonly flags?: string
}

const ZOOKEEPER = 'ZOOKEEPER_CONNECT=zk:2181'
const MAP = 'LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,OUT:PLAINTEXT INTER_BROKER_LISTENER_NAME=IN'
const THREE = 'NODE_ID=2 CONTROLLER_QUORUM_VOTERS=1@a:9099,2@b:9099,3@c:9099'

/** Translates variables that are separated by spaces, and written without the prefix `KAFKA_`. */
function node(text: string, { mounts = [], files = {}, flags = '' }: Extras = {}): Record<string, unknown> | null {
  const pairs = parseProperties(text.replaceAll(' ', '\n'))
  const variables = Object.fromEntries(
    pairs.map(({ key, value }) => [key.replace(/^(?!MILLRACE|HOSTNAME)/, 'KAFKA_'), value]),
  )
  const translation = translate({ variables, mounts, read: (path) => files[path] ?? null }, parseProperties(flags))
  if (translation === null) return null
  const { config, problems } = readSettings(translation.settings, 'box')
  const logins = [...(config?.security.listeners.values() ?? [])]
  return {
    ...Object.fromEntries(config?.properties ?? []),
    problems: [...translation.problems, ...problems].map(({ message }) => message).join(),
    warnings: translation.warnings.join(),
    clients: config?.listeners.map(({ bind, advertised }) => `${bind.port} ${formatAddress(advertised)}`).join(),
    peer: config && `${formatAddress(config.peer.bind)} ${formatAddress(config.peer.advertised)}`,
    voters: config?.voters.map(({ id, address }) => `${id}@${formatAddress(address)}`).join(),
    replicas: config?.properties.get('default.replication.factor') ?? 'automatic',
    users: logins.flatMap(({ login }) => [...(login?.plainUsers ?? [])]).join(),
  }
}

it.each([
  ['no variables', '', { clients: '9092 localhost:9092', voters: '1@127.0.0.1:9093' }],
  ['empty variables', 'NUM_PARTITIONS= LISTENERS= BROKER_ID=-1', { clients: '9092 localhost:9092' }],
  ['an empty authorizer', 'AUTHORIZER_CLASS_NAME=', { 'authorizer.class.name': '' }],
  ['only an advertised port', 'ADVERTISED_LISTENERS=PLAINTEXT://k:29092', { clients: '29092 k:29092' }],
  ['an advertised port for Bitnami', 'CFG_ADVERTISED_LISTENERS=PLAINTEXT://k:29092', { clients: '9092 k:29092' }],
  ['no listeners for Bitnami', `CFG_${ZOOKEEPER}`, { clients: '9092 box:9092' }],
  ['an old host name setting', `${ZOOKEEPER} ADVERTISED_HOST_NAME=k`, { clients: '9092 k:9092' }],
  ['a listener that is not advertised', 'LISTENERS=PLAINTEXT://0.0.0.0:1', { clients: '1 box:1' }],
  ['a voter without a host', 'CFG_CONTROLLER_QUORUM_VOTERS=0@:9093', { voters: '0@127.0.0.1:9093', 'node.id': '0' }],
  [
    'clients on the usual controller port',
    `${ZOOKEEPER} ${MAP} BROKER_ID=2 OFFSETS_TOPIC_REPLICATION_FACTOR=1 ADVERTISED_LISTENERS=IN://k:9094,OUT://localhost:9093`,
    { voters: '2@127.0.0.1:9095', warnings: expect.stringContaining('a cluster of its own') },
  ],
  ['ZooKeeper and added voters', `${ZOOKEEPER} ${THREE}`, { peer: '0.0.0.0:9099 b:9099', replicas: 'automatic' }],
  [
    'itself as the bootstrap server',
    'CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=k:9093 ADVERTISED_LISTENERS=PLAINTEXT://k:9092',
    { voters: '1@k:9093' },
  ],
  [
    'initial controllers',
    'CFG_NODE_ID=0 INITIAL_CONTROLLERS=0@a:9093:x-1,1@b:9093:2y',
    { voters: '0@a:9093,1@b:9093' },
  ],
  ['its service as the bootstrap server', 'CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=k:9093', { voters: '1@k:9093' }],
  ['another node as the bootstrap server', 'CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=k-0:9093', { voters: '' }],
  ['only the controller role', `${THREE} PROCESS_ROLES=controller`, { clients: '', peer: '0.0.0.0:9099 b:9099' }],
  [
    'only the broker role, and the listener for the host first',
    `${THREE} NODE_ID=4 PROCESS_ROLES=broker ${MAP} ADVERTISED_LISTENERS=OUT://localhost:9092,IN://k:19092`,
    { peer: '0.0.0.0:19093 k:19093' },
  ],
  [
    'settings for plugins and old versions',
    'METRIC_REPORTERS=a.B CONFLUENT_X=1 INTER_BROKER_PROTOCOL_VERSION=2.8 LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer ALLOW_EVERYONE_IF_NO_ACL_FOUND=true',
    {},
  ],
])('a service with %s gets a working node', (_what, variables, expected) => {
  expect(node(variables)).toMatchObject({ problems: '', ...expected })
})

it.each([
  [`${ZOOKEEPER} OFFSETS_TOPIC_REPLICATION_FACTOR=3`, 'several brokers'],
  [`${ZOOKEEPER} TRANSACTION_STATE_LOG_REPLICATION_FACTOR=2`, 'several brokers'],
  [`CFG_${ZOOKEEPER} CFG_ADVERTISED_LISTENERS=PLAINTEXT://kafka-2:9092`, 'several brokers'],
  [`${ZOOKEEPER} BROKER_ID=2`, 'several brokers'],
  [
    `${ZOOKEEPER} BROKER_ID=2 OFFSETS_TOPIC_REPLICATION_FACTOR=1 ADVERTISED_LISTENERS=PLAINTEXT://k2:1`,
    'several brokers',
  ],
  ['CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1', 'node.id is missing'],
  ['PROCESS_ROLES=broker NODE_ID=1', 'controller.quorum.voters is missing'],
  ['LISTENERS=9092', 'is not NAME://host:port'],
  ['LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:TLS', 'unknown security protocol TLS'],
  ['LISTENERS=SSL://:1 SSL_KEY_CREDENTIALS=key', 'there is no file /etc/kafka/secrets/key'],
  ['LISTENERS=SASL_PLAINTEXT://:1 CLIENT_USERS=a,b CLIENT_PASSWORDS=x', 'one password for each user'],
  [`${THREE} LISTENERS=SASL_PLAINTEXT://:1 CLIENT_USERS=a CLIENT_PASSWORDS=x`, 'is for nodes and uses PLAINTEXT'],
])('%s is refused', (variables, cause) => {
  expect(node(variables)).toMatchObject({ problems: expect.stringContaining(cause) })
})

it('variables override a mounted properties file', () => {
  const files = { '/mnt/shared/config/server.properties': 'node.id=5\nnum.partitions=2' }
  expect(node('NUM_PARTITIONS=3', { files })).toMatchObject({ voters: '5@127.0.0.1:9093', 'num.partitions': '3' })
})

describe('credentials', () => {
  it('come from the KafkaServer section of a JAAS file, and the controller is then closed to the network', () => {
    const jaas = `Client { a.PlainLoginModule required user_eve="1"; };
      KafkaServer { a.PlainLoginModule required // user_old="2";
        user_ann="//;}" /* user_off="3" */; };`
    const variables = `CONTROLLER_QUORUM_VOTERS=1@k:9093 LISTENERS=SASL_PLAINTEXT://:1,CONTROLLER://:9093 OPTS=-Djava.security.auth.login.config=/jaas`
    expect(node(variables, { files: { '/jaas': jaas } })).toMatchObject({
      users: 'ann,//;}',
      peer: '127.0.0.1:9093 127.0.0.1:9093',
    })
  })

  it("come from Bitnami's variables", () => {
    const variables = 'CFG_LISTENERS=SASL_PLAINTEXT://:1 CLIENT_USERS=ann,bob CLIENT_PASSWORDS=x,y"z'
    expect(node(variables)).toMatchObject({ users: 'ann,x,bob,y"z' })
  })

  it('come from the secrets directory', () => {
    const variables = 'LISTENERS=SSL://:1 SSL_KEYSTORE_FILENAME=node.p12 SSL_KEYSTORE_CREDENTIALS=password'
    expect(node(variables, { files: { '/etc/kafka/secrets/password': 'garden\n' } })).toMatchObject({
      'ssl.keystore.location': '/etc/kafka/secrets/node.p12',
      'ssl.keystore.password': 'garden',
    })
  })
})

describe('the data directory', () => {
  it.each([
    ['/var/lib/kafka/data', '/var/lib/kafka/data'],
    ['/var/lib/kafka', '/var/lib/kafka/data'],
    ['/bitnami', '/bitnami/kafka/data'],
    ['/tmp/kraft-combined-logs', '/tmp/kraft-combined-logs'],
    ['/tmp', '/var/lib/millrace/data'],
  ])('with a volume at %s is %s', (mount, directory) => {
    expect(node('', { mounts: ['/', mount] })).toMatchObject({ 'log.dirs': directory, warnings: '' })
  })

  it('stays where the node has its data, with a warning', () => {
    const [mounts, warnings] = [['/bitnami'], expect.stringContaining('not in the volume')]
    const files = { '/var/lib/millrace/data/meta.properties': '' }
    expect(node('', { mounts, files })).toMatchObject({ 'log.dirs': '/var/lib/millrace/data', warnings })
    const started = { mounts, files: { '/tmp/x/meta.properties': '' } }
    expect(node('LOG_DIRS=/tmp/x', started)).toMatchObject({ 'log.dirs': '/tmp/x', warnings, problems: '' })
  })

  it('must be in the volume at the first start, if there is one', () => {
    const problems = expect.stringContaining('set KAFKA_LOG_DIRS=/bitnami/kafka/data')
    expect(node('LOG_DIRS=/tmp/x', { mounts: ['/bitnami'] })).toMatchObject({ problems })
    expect(node('LOG_DIRS=/tmp/x', { mounts: ['/etc/kafka/secrets'] })).toMatchObject({ problems: '' })
    expect(node('LOG_DIRS=/data', { mounts: ['/bitnami', '/data'] })).toMatchObject({ problems: '' })
  })
})

describe('a service that was written for Millrace', () => {
  it('keeps a file of its own', () => {
    const text = readFileSync(new URL('../../../../deploy/server.properties', import.meta.url), 'utf8')
    const files = [text, `${text}node.id=1`, text.replace('@n1', '@a')]
    expect(files.map((file) => isExampleFile(parseProperties(file)))).toEqual([true, false, false])
  })

  it.each([
    ['MILLRACE_NODE_ID=1', ''],
    ['', 'node.id=1'],
    ['NODE_ID=2 HOSTNAME=n2', ''],
    ['NODE_ID=1 ADVERTISED_LISTENERS=INTERNAL://n1:9092,HOST://localhost:9092', ''],
    [`${THREE} ADVERTISED_LISTENERS=INTERNAL://b:9092,HOST://localhost:9092`, ''],
  ])("keeps the image's file with %s %s", (variables, flags) => {
    expect(node(variables, { flags })).toBeNull()
  })

  it.each(['/data', '/var/lib/millrace/data'])('keeps its defaults if it has earlier data in %s', (directory) => {
    const start = (files: Record<string, string>) => node(`${THREE} LOG_DIRS=/empty,${directory}`, { files })
    const joined = { [`${directory}/meta.properties`]: 'node.id=2\ncluster.id=a' }
    const kept = { replicas: '3', 'min.insync.replicas': '2', 'schema.registry.listener': '0.0.0.0:8081' }
    expect(start(joined)).toMatchObject({ ...kept, warnings: expect.stringContaining('min.insync.replicas=2') })
    expect(start({ ...joined, [`${directory}/kafka-defaults`]: '' })).toMatchObject({ replicas: 'automatic' })
    expect(start({ [`${directory}/meta.properties`]: 'node.id=2' })).toMatchObject({ replicas: 'automatic' })
  })

  it('keeps three replicas on the only controller of separate brokers', () => {
    const variables = 'PROCESS_ROLES=controller CONTROLLER_QUORUM_VOTERS=1@k:9093'
    expect(node(variables, { mounts: ['/var/lib/millrace'] })).toMatchObject({ problems: '', replicas: '3' })
  })

  it("keeps its data where the file's log.dirs has overridden log.dir", () => {
    const files = { '/var/lib/millrace/data/meta.properties': '' }
    expect(node(`${THREE} LOG_DIR=/logs`, { files })).toMatchObject({ 'log.dirs': '/var/lib/millrace/data' })
  })

  it('is not assumed for an additional node of --nodes', () => {
    expect(node('', { flags: 'node.id=1001\nconsole.listener=' })).not.toBeNull()
  })

  it('keeps three replicas if it mounts a volume of its own at /var/lib/millrace', () => {
    const mounts = (volume: string) => parseMounts(`7 6 8:1 /volumes/${volume}/_data /var/lib/millrace rw - ext4\n`)
    expect(node(THREE, { mounts: mounts('shop_n2') })).toMatchObject({ replicas: '3', 'min.insync.replicas': '2' })
    expect(node(THREE, { mounts: mounts('0f'.repeat(32)) })).toMatchObject({ replicas: 'automatic' })
    expect(node('CONTROLLER_QUORUM_VOTERS=1@k:9093', { mounts: mounts('shop') })).toMatchObject({
      replicas: 'automatic',
    })
  })
})

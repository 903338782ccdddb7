import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { environmentSettings, type NodeConfig, parseProperties, readSettings, withVariables } from '../src/index.ts'

const IMAGE = parseProperties(readFileSync(new URL('../../../../deploy/one-node.properties', import.meta.url)))

type Variables = Readonly<Record<string, string>>

function read(variables: Variables, file = IMAGE): ReturnType<typeof readSettings> {
  return readSettings(withVariables(file, environmentSettings(variables).settings), 'box')
}

function addresses({ listeners, peer, voters }: NodeConfig): Readonly<Record<string, unknown>> {
  const text = ({ host, port }: { readonly host: string; readonly port: number }): string => `${host}:${port}`
  return {
    listeners: listeners.map(({ name, bind, advertised }) => `${name} ${text(bind)} ${text(advertised)}`),
    peer: text(peer.bind),
    voters: voters.map(({ id, address }) => `${id}@${text(address)}`),
  }
}

describe('the variables of a Kafka container with the file of the image', () => {
  it.each<[string, Variables, Readonly<Record<string, unknown>>]>([
    [
      'only other advertised listeners, on whose ports the node listens',
      {
        KAFKA_ADVERTISED_LISTENERS: 'INSIDE://broker:29092,OUTSIDE://localhost:9092',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
        KAFKA_CONTROLLER_QUORUM_VOTERS: '1@broker:9093',
      },
      {
        listeners: ['INSIDE 0.0.0.0:29092 broker:29092', 'OUTSIDE 0.0.0.0:9092 localhost:9092'],
        peer: '0.0.0.0:9093',
        voters: ['1@broker:9093'],
      },
    ],
    [
      'a further advertised listener, which takes the port of the first one in the file',
      {
        KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
      },
      { listeners: ['PLAINTEXT 0.0.0.0:29092 kafka:29092', 'PLAINTEXT_HOST 0.0.0.0:9092 localhost:9092'] },
    ],
    [
      'only another host to advertise',
      { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092' },
      { listeners: ['PLAINTEXT 0.0.0.0:9092 kafka:9092'], peer: '0.0.0.0:9093', voters: ['1@localhost:9093'] },
    ],
    [
      'only other listeners, without one for controllers',
      {
        KAFKA_LISTENERS: 'INSIDE://broker:9092',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'INSIDE:PLAINTEXT',
        KAFKA_INTER_BROKER_LISTENER_NAME: 'INSIDE',
      },
      { listeners: ['INSIDE broker:9092 broker:9092'], peer: '0.0.0.0:9093' },
    ],
    [
      'the variables of a broker with ZooKeeper, whose port is that for controllers',
      {
        KAFKA_BROKER_ID: '2',
        KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181',
        KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka2:19093,PLAINTEXT_HOST://localhost:9093',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
        KAFKA_INTER_BROKER_LISTENER_NAME: 'PLAINTEXT',
      },
      {
        listeners: ['PLAINTEXT 0.0.0.0:19093 kafka2:19093', 'PLAINTEXT_HOST 0.0.0.0:9093 localhost:9093'],
        peer: '0.0.0.0:29093',
        voters: ['2@localhost:29093'],
      },
    ],
    [
      'listeners of which one has the port for controllers',
      {
        KAFKA_LISTENERS: 'INSIDE://:9093,OUTSIDE://:9092',
        KAFKA_ADVERTISED_LISTENERS: 'INSIDE://kafka:9093,OUTSIDE://localhost:9092',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT',
      },
      { peer: '0.0.0.0:19093', voters: ['1@localhost:19093'] },
    ],
    [
      'another port for controllers',
      { KAFKA_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:29093' },
      { peer: '0.0.0.0:29093', voters: ['1@localhost:29093'] },
    ],
    [
      'those of a second node on this machine, which joins the first one',
      { KAFKA_NODE_ID: '2', KAFKA_LISTENERS: 'PLAINTEXT://:9192,CONTROLLER://:9193' },
      { peer: '0.0.0.0:9193', voters: ['1@localhost:9093'] },
    ],
    ['only another id', { KAFKA_NODE_ID: '7' }, { peer: '0.0.0.0:9093', voters: ['7@localhost:9093'] }],
    [
      'those of a controller',
      {
        KAFKA_PROCESS_ROLES: 'controller',
        KAFKA_NODE_ID: '1',
        KAFKA_LISTENERS: 'CONTROLLER://127.0.0.1:9093',
        KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
        KAFKA_CONTROLLER_QUORUM_VOTERS: '1@127.0.0.1:9093',
      },
      { listeners: [], peer: '127.0.0.1:9093', voters: ['1@127.0.0.1:9093'] },
    ],
    [
      'those of a broker that finds its controllers elsewhere',
      {
        KAFKA_PROCESS_ROLES: 'broker',
        KAFKA_NODE_ID: '4',
        KAFKA_LISTENERS: 'PLAINTEXT://:19092',
        KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://broker-4:19092',
        KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
        KAFKA_CONTROLLER_QUORUM_VOTERS: '1@controller-1:9093',
      },
      { listeners: ['PLAINTEXT 0.0.0.0:19092 broker-4:19092'], voters: ['1@controller-1:9093'] },
    ],
  ])('can be %s', (_what, variables, expected) => {
    const { config, problems } = read(variables)
    expect(problems).toEqual([])
    expect(addresses(config as NodeConfig)).toMatchObject(expected)
  })

  it.each(['broker', 'broker,controller'])('can name the controllers elsewhere that a %s joins', (roles) => {
    const { config, problems } = read({
      KAFKA_PROCESS_ROLES: roles,
      KAFKA_NODE_ID: '4',
      KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'controller-1:9093',
    })
    expect(problems).toEqual([])
    expect(config).toMatchObject({ voters: [], bootstrapControllers: [{ host: 'controller-1', port: 9093 }] })
  })

  it('can have the address of the node itself under another name', () => {
    const { config } = read({ KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'kafka:9093' })
    expect(config?.voters).toMatchObject([{ id: 1, address: { host: 'localhost' } }])
  })

  it('do not mistake a voter on another machine for the node itself', () => {
    const file = IMAGE.map((setting) => ({ ...setting, value: setting.value.replace('1@localhost', '1@kafka-1') }))
    expect(read({ KAFKA_NODE_ID: '2' }, file).config?.voters).toMatchObject([{ id: 1 }])
  })

  it("do not downgrade the file's encrypted listeners to plaintext", () => {
    const file = [...IMAGE, ...parseProperties('listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL')]
    const { problems } = read({ KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT' }, file)
    expect(problems.map(({ message }) => message).join()).toContain('listener CONTROLLER needs a private key')
  })

  it('with quotation marks, which Docker keeps in an --env-file, are refused once', () => {
    expect(read({ KAFKA_NODE_ID: '"1"' }).problems).toMatchObject([{ origin: 'KAFKA_NODE_ID' }])
  })

  it('are refused if they contradict each other', () => {
    const variables = { KAFKA_LISTENERS: 'PLAINTEXT://:1', KAFKA_ADVERTISED_LISTENERS: 'OTHER://a:1' }
    expect(read(variables).problems).toMatchObject([{ origin: 'KAFKA_ADVERTISED_LISTENERS' }])
  })
})

it.each([
  ['with backslashes', '\\\n  user_ann="garden" \\\n  user_bob="orchard";'],
  ['without backslashes', '\n  user_ann="garden"\n  user_bob="orchard";\n'],
  ['with quotation marks as in a properties file', String.raw`user_ann=\"garden\" user_bob=\"orchard\";`],
])('the users of a variable can be on several lines, %s', (_how, users) => {
  const { config, problems } = read({
    KAFKA_LISTENERS: 'IN://:9092,CONTROLLER://127.0.0.1:9093',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'IN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN',
    KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG: `org.apache.kafka.common.security.plain.PlainLoginModule required ${users}`,
  })
  expect(problems).toEqual([])
  expect(config?.security.listeners.get('IN')).toMatchObject({
    login: {
      plainUsers: new Map([
        ['ann', 'garden'],
        ['bob', 'orchard'],
      ]),
    },
  })
})

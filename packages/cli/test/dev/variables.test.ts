import { settingToVariable } from '@millrace/server'
import { BROKER_KEYS } from '@millrace/settings'
import { describe, expect, it } from 'vitest'
import { devVariables } from '../../src/dev/variables.ts'

const ONE_NODE = [{ client: 1, peer: 2, http: 3, registry: null }]

describe('the variables of millrace dev', () => {
  it('apply the settings that a development cluster supports', () => {
    const variables = { KAFKA_NUM_PARTITIONS: '6', MILLRACE_LOG_RETENTION_MS: '1000', MILLRACE_DEV_HOST: '0.0.0.0' }
    expect(devVariables(variables, ONE_NODE)).toMatchObject({
      honoured: [
        { key: 'num.partitions', value: '6' },
        { key: 'log.retention.ms', value: '1000' },
      ],
      ignored: [],
    })
  })

  it.each([
    ['KAFKA_ADVERTISED_LISTENERS', 'PLAINTEXT://kafka:9092', '--advertise'],
    ['KAFKA_BROKER_ID', '7', '--nodes'],
    ['KAFKA_LOG_DIRS', '/var/kafka', '--data'],
    ['KAFKA_SSL_KEY_PASSWORD', 'secret', 'no TLS'],
    ['KAFKA_AUTHORIZER_CLASS_NAME', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'ACLs'],
    ['KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR', '3', '--nodes 3'],
    ['KAFKA_ZOOKEEPER_CONNECT', 'zookeeper:2181', 'no effect'],
    ['KAFKA_NUM_PARTITIONS', 'many', 'an integer'],
    ['KAFKA_CFG_NUM_PARTITION', '6', 'did you mean KAFKA_NUM_PARTITIONS'],
    ['MILLRACE_NUM_PARTITION', '6', 'num.partitions'],
  ])('name %s=%s as ignored, and say why', (name, value, reason) => {
    const { honoured, ignored } = devVariables({ [name]: value, KAFKA_LOG_RETENTION_MS: '1000' }, ONE_NODE)
    expect(honoured).toMatchObject([{ origin: 'KAFKA_LOG_RETENTION_MS' }])
    expect(ignored).toEqual([expect.stringMatching(`^${name}: .*${reason}`)])
    expect(ignored.join()).not.toContain('secret')
  })

  it('are all either applied or reported as ignored', () => {
    const all = [...BROKER_KEYS].map(
      ([key, declared]) => [settingToVariable(key, 'KAFKA'), declared.default ?? '1'] as const,
    )
    const { honoured, ignored } = devVariables(Object.fromEntries(all), ONE_NODE)
    const named = [...honoured.map(({ origin }) => origin), ...ignored.map((line) => line.split(':')[0])]
    expect(new Set(named)).toEqual(new Set(all.map(([name]) => name)))
  })
})

import { describe, expect, it } from 'vitest'
import { environmentSettings, variableToSetting } from '../src/index.ts'

function read(variables: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(environmentSettings(variables).settings.map(({ key, value }) => [key, value]))
}

describe('settings in environment variables', () => {
  it('are named as in Kafka’s images, with either prefix', () => {
    expect(read({ KAFKA_NODE_ID: '1', MILLRACE_LOG_RETENTION_MS: ' 5 ', PATH: '/bin' })).toEqual({
      'node.id': '1',
      'log.retention.ms': '5',
    })
    expect(variableToSetting('KAFKA_LISTENER_NAME_A__B_SCRAM___SHA___256_SASL_JAAS_CONFIG')).toBe(
      'listener.name.a_b.scram-sha-256.sasl.jaas.config',
    )
  })

  it('are taken from MILLRACE_ if both prefixes are used', () => {
    expect(read({ MILLRACE_NUM_PARTITIONS: '7', KAFKA_NUM_PARTITIONS: '3' })).toEqual({ 'num.partitions': '7' })
  })

  it('are taken from Bitnami’s names unless another variable sets them', () => {
    const variables = {
      KAFKA_CFG_NODE_ID: '1',
      KAFKA_CFG_BROKER_RACK: 'a',
      KAFKA_BROKER_RACK: 'b',
      KAFKA_TLS_APPS_CLIENT_AUTH: 'required',
    }
    expect(read(variables)).toEqual({
      'node.id': '1',
      'broker.rack': 'b',
      'listener.name.apps.ssl.client.auth': 'required',
    })
  })

  it('do not include variables of other programs and of Kubernetes', () => {
    const others = {
      MILLRACE_BOOTSTRAP: 'a:1',
      MILLRACE_REGISTRY: 'http://a:8081',
      MILLRACE_VERSION: '1.2',
      MILLRACE_IMAGE_TAG: 'latest',
      MILLRACE_PORT: 'tcp://10.0.0.1:9092',
      MILLRACE_PORT_9092_TCP_ADDR: '10.0.0.1',
      KAFKA_SERVICE_HOST: '10.0.0.1',
      KAFKA_SERVICE_PORT_CLIENTS: '9092',
      KAFKA_HEAP_OPTS: '-Xmx1g',
      KAFKA_LOG4J_ROOT_LOGLEVEL: 'INFO',
    }
    expect(environmentSettings(others)).toEqual({ settings: [], ignored: [] })
  })

  it('name the nearest known variable if one is unknown, and the reason for CLUSTER_ID', () => {
    const { settings, ignored } = environmentSettings({
      CLUSTER_ID: 'MkU3OEVBNTcwNTJENDM2Qk',
      KAFKA_CFG_NODE_IDD: '1',
      KAFKA_LOG_RETENTON_MS: '1',
      KAFKA_COLOUR: 'red',
      MILLRACE_LOG_RETENTON_MS: '1',
    })
    expect(ignored).toEqual([
      expect.stringMatching(/^CLUSTER_ID: a new cluster generates its own id/),
      'KAFKA_CFG_NODE_IDD: did you mean KAFKA_NODE_ID?',
      'KAFKA_COLOUR: no setting',
      'KAFKA_LOG_RETENTON_MS: did you mean KAFKA_LOG_RETENTION_MS?',
    ])
    expect(settings).toMatchObject([{ key: 'log.retenton.ms', origin: 'MILLRACE_LOG_RETENTON_MS' }])
  })
})

// The settings of the benchmark's two deployments, `plain` and `production`.
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createCa } from '@millrace/certificates'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import type { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import type { Fields } from './java-clients.ts'
import { FAR_HOST, type Link, NEAR_HOST } from './link.ts'
import type { SystemName } from './systems.ts'

const RACKS = 3
const LOGIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required'

export interface DeploymentSettings {
  /** For each node, lines that override those of its server.properties. */
  readonly nodes: readonly (readonly string[])[]
  /** The settings for the Java clients. */
  readonly client: Fields
}

export function plainSettings({ bootstrap }: ProcessCluster): DeploymentSettings {
  return { nodes: [], client: { 'bootstrap.servers': bootstrap.join() } }
}

/**
 * Returns settings with TLS and SASL for clients, mutual TLS between nodes, and racks. The harness keeps a plaintext
 * listener.
 */
export async function productionSettings(
  system: SystemName,
  { nodes, directory }: ProcessCluster,
  link: Link,
): Promise<DeploymentSettings> {
  const ca = createCa({ name: 'Benchmark' })
  const { certificate, key } = ca.issue({ name: 'node', hosts: [NEAR_HOST, FAR_HOST] })
  const [keystore, truststore] = [join(directory, 'node.pem'), join(directory, 'ca.pem')]
  writeFileSync(keystore, key + certificate)
  writeFileSync(truststore, ca.certificate)
  const password = randomUUID()
  const [clientPorts, replicationPorts] = [await freePorts(nodes.length), await freePorts(nodes.length)]
  for (const port of [...replicationPorts, ...nodes.map(({ peerPort }) => peerPort)]) await link.forward(port)

  const common = [
    `controller.quorum.voters=${nodes.map(({ id, peerPort }) => `${id}@${FAR_HOST}:${peerPort}`).join()}`,
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL,CONTROLLER:SSL,REPLICATION:SSL',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${keystore}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${truststore}`,
    'listener.name.controller.ssl.client.auth=required',
    'sasl.enabled.mechanisms=PLAIN',
    `listener.name.clients.plain.sasl.jaas.config=${LOGIN_MODULE} user_bench="${password}";`,
    ...(system === 'Kafka'
      ? ['inter.broker.listener.name=REPLICATION', 'listener.name.replication.ssl.client.auth=required']
      : ['peer.principals=User:CN=node']),
  ]
  return {
    nodes: nodes.map(({ port, peerPort }, at) => {
      const listeners = (peerHost: string): string =>
        [
          `PLAINTEXT://${NEAR_HOST}:${port}`,
          `CLIENTS://${NEAR_HOST}:${clientPorts[at]}`,
          `CONTROLLER://${peerHost}:${peerPort}`,
          // Only Kafka needs a replication listener. Millrace replicates over the controller listener.
          ...(system === 'Kafka' ? [`REPLICATION://${peerHost}:${replicationPorts[at]}`] : []),
        ].join()
      const addresses = [`listeners=${listeners(link.bindHost)}`, `advertised.listeners=${listeners(FAR_HOST)}`]
      return [...common, ...addresses, `broker.rack=rack-${at % RACKS}`]
    }),
    client: {
      'bootstrap.servers': clientPorts.map((port) => `${NEAR_HOST}:${port}`).join(),
      'security.protocol': 'SASL_SSL',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': truststore,
      'sasl.mechanism': 'PLAIN',
      'sasl.jaas.config': `${LOGIN_MODULE} username="bench" password="${password}";`,
    },
  }
}

import type { ConnectionOptions } from '@millrace/client'
import { Kafka, type KafkaConfig, logLevel } from 'kafkajs'

const RETRY = { initialRetryTime: 50, maxRetryTime: 1_000, retries: 1_000 }

/**
 * Returns a kafkajs client that tolerates a busy machine. By default, kafkajs waits only a second for a connection, and
 * a consumer stops after five failures.
 */
export function retryingKafka(
  { bootstrap, connection }: { readonly bootstrap: readonly string[]; readonly connection?: ConnectionOptions },
  more: Partial<KafkaConfig> = {},
): Kafka {
  const timeouts = { connectionTimeout: 60_000, requestTimeout: 120_000, retry: RETRY }
  return new Kafka({
    brokers: [...bootstrap],
    logLevel: logLevel.NOTHING,
    ...timeouts,
    ...securityOf(connection),
    ...more,
  })
}

function securityOf({ tls, sasl }: Partial<ConnectionOptions> = {}): Partial<KafkaConfig> {
  if (sasl?.mechanism !== 'PLAIN' || !('password' in sasl)) return {}
  const { username, password } = sasl
  return { ssl: tls as { ca: string }, sasl: { mechanism: 'plain', username, password: password as string } }
}

/**
 * Consumer options that keep a member in its group when a busy machine delays its heartbeats. `maxWaitTimeInMs` is
 * lowered from its default of 5 s, because `disconnect` waits for the pending fetch.
 */
export const LONG_SESSION = { sessionTimeout: 300_000, rebalanceTimeout: 300_000, maxWaitTimeInMs: 100, retry: RETRY }

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { apiByKey } from '../../src/index.ts'
import type { Api } from '../../src/index.ts'

/** A frame recorded from a third-party client or broker, without its length prefix. */
export interface GoldenFrame {
  readonly api: Api
  readonly version: number
  readonly direction: 'request' | 'response'
  /** The client that sent the request, or that received the response from Apache Kafka 4.3.1. */
  readonly client: string
  readonly frame: Uint8Array
}

/**
 * Returns the frames that `record.ts` recorded between Apache Kafka 4.3.1 and these clients: Java 4.3.1, kafkajs
 * 2.2.4, @platformatic/kafka 2.12.1, kcat 1.7.1 (librdkafka 2.0.2) and, for transactions, confluent-kafka 2.16.1
 * (labelled `librdkafka`).
 *
 * Inter-broker requests are labelled `java`. The label `broker` marks responses to requests that none of these clients
 * still sends. Each line of the file has the API key, version, direction, client and bytes in hex.
 */
export function goldenFrames(): GoldenFrame[] {
  const text = readFileSync(join(dirname(fileURLToPath(import.meta.url)), 'frames.txt'), 'utf8')
  return text.split('\n').flatMap((line) => {
    const [key, version, direction, client, hex] = line.split(' ')
    const api = apiByKey(Number(key))
    if (api === undefined || hex === undefined || client === undefined) return []
    return [
      {
        api,
        version: Number(version),
        direction: direction as 'request' | 'response',
        client,
        frame: Uint8Array.from(Buffer.from(hex, 'hex')),
      },
    ]
  })
}

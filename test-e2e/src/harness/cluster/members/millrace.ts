import { createClient } from '@millrace/client'
import { CLASSIC_TIMES, FETCH_WAIT_MS, type Join } from './member.ts'

/** Joins with this project's client, in either protocol. */
function joinBy(protocol: 'consumer' | 'classic'): Join {
  return ({ bootstrap, group, topic, clientId }, ends) => {
    const client = createClient({ bootstrap, clientId })
    const consumer = client.consumer({
      group,
      topics: [topic],
      protocol,
      maxWaitMs: FETCH_WAIT_MS,
      sessionTimeoutMs: CLASSIC_TIMES.sessionTimeout,
      rebalanceTimeoutMs: CLASSIC_TIMES.rebalanceTimeout,
    })
    const reading = consumer.run(({ partition, offset, timestamp, value }) =>
      ends.read({
        atMs: Date.now(),
        appendedMs: timestamp,
        partition,
        offset,
        value: Buffer.from(value ?? []).toString(),
      }),
    )
    reading.catch((error: unknown) => ends.failed(error))
    return Promise.resolve(() => client.close())
  }
}

export const joinByMillrace = joinBy('consumer')
export const joinByMillraceClassic = joinBy('classic')

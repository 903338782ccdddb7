// Kills the leader's process several times while a client writes. Reports lost records and the time without
// acknowledgements. The first run uses kafkajs, and the second librdkafka. Takes some minutes. Needs kcat for the
// second run.
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Mix } from '@millrace/chaos'
import { hasKcat, KafkaJsWriter, KcatWriter, longestGap, progress } from '../../harness/cluster/clients/writers.ts'
import { ClusterView } from '../../harness/cluster/cluster-view.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { highest, median } from '../../harness/report/statistics.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { whileKilled } from '../../harness/trial/schedules.ts'
import { checkWriter } from './check-writer.ts'

const USAGE = `npm run e2e -- failover [KILLS] [--client kafkajs|librdkafka]

Kills the leader's process KILLS times (default 10) while a client writes with acks=all: first kafkajs, then librdkafka with its default
settings, started through kcat. With librdkafka the next kill follows ten seconds after the restart of a node.`

const TOPIC = 'failover'
const TIMEOUT_MS = 60_000
/**
 * The wait between restarting a node and the next kill. The restarted node often becomes the next leader, and
 * librdkafka can take ten seconds to reconnect to it (`reconnect.backoff.max.ms`). The wait keeps that backoff out of
 * the measured failover time.
 */
const REST_MS = { kafkajs: 0, librdkafka: 10_000 }

const cli = faultProgram(USAGE, { kills: '10', client: null }, 'kills')
const kills = cli.whole('kills', 1)

function failover(client: keyof typeof REST_MS): Scenario {
  return async (stage) => {
    const { cluster } = await stage.open(prepareCluster())
    const view = new ClusterView(cluster)
    await view.createTopic(TOPIC, [[1, 2, 3]], { 'min.insync.replicas': '2' })
    const { bootstrap } = cluster
    const writer = await (client === 'kafkajs'
      ? new KafkaJsWriter(bootstrap, TOPIC).start()
      : new KcatWriter(bootstrap, TOPIC, {}))
    const pausesMs: number[] = []
    async function* schedule(): AsyncGenerator<Mix> {
      for (let kill = 0; kill < kills; kill++) {
        await sleep(kill === 0 ? 0 : REST_MS[client])
        await progress(writer, 20, TIMEOUT_MS)
        const leader = cluster.node(await view.inSync(TOPIC, 3, TIMEOUT_MS))
        const killedMs = performance.now()
        yield whileKilled([leader], async () => {
          await stage.attempt('no-progress', progress(writer, 20, TIMEOUT_MS))
          pausesMs.push(Math.round(longestGap(writer, killedMs)))
          stage.say(`no acknowledgement for ${pausesMs.at(-1)} ms`)
        })
      }
    }
    return {
      progress: () => writer.acknowledged.length,
      schedule: schedule(),
      async check() {
        const pauses = { pausesMs: pausesMs.join(), medianMs: median(pausesMs), worstMs: highest(pausesMs) }
        return { client, ...(await checkWriter(stage, writer, TOPIC)), ...pauses, load: loadavg()[0]?.toFixed(1) ?? '' }
      },
    }
  }
}

const clients = cli.some('client', ['kafkajs', 'librdkafka']).filter((name) => name === 'kafkajs' || hasKcat())
await cli.finish(...clients.map(failover))

import type { TopicMetadata, TopicPartition } from '@millrace/client'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'
import { note, print, printError, printJson } from '../output.ts'

type PartitionMetadata = TopicMetadata['partitions'][number]

interface ElectOptions extends ClusterOptions {
  readonly partition?: readonly number[]
  readonly unclean?: boolean
}

/** Elects the preferred leaders of a topic or of all, or with `unclean` any replica for partitions that have no leader. */
export async function electLeaders(topic: string | undefined, options: ElectOptions): Promise<void> {
  const { partition: chosen, unclean = false } = options
  if (topic === undefined && (unclean || chosen !== undefined))
    throw new UsageError('No topic was given.', 'Give the topic whose partitions need a leader.')
  await withClient(options, async ({ admin }) => {
    let partitions: readonly TopicPartition[] | undefined
    if (topic !== undefined) {
      const known = (await admin.describeTopic(topic)).partitions
      const numbers = chosen ?? known.map(({ partition }) => partition)
      partitions = numbers.map((partition) => ({ topic, partition }))
      if (unclean)
        warnOfLoss(
          known.filter(({ leader, partition }) => leader < 0 && numbers.includes(partition)),
          topic,
        )
    }
    const elected = await admin.electLeaders(unclean ? 'unclean' : 'preferred', partitions)
    if (options.json === true) for (const one of elected) printJson(one)
    else if (elected.length === 0) printError('No partition needed an election.\n')
    else for (const one of elected) print(`Elected a leader of ${one.topic}-${one.partition}.\n`)
  })
}

/** Before the election, because it cannot be undone. */
function warnOfLoss(leaderless: readonly PartitionMetadata[], topic: string): void {
  for (const { partition, replicas, offlineReplicas } of leaderless) {
    if (replicas.length < 2) continue
    const others =
      offlineReplicas.length === 0
        ? 'another replica has'
        : `brokers that are offline have (${offlineReplicas.join(', ')})`
    note(`Records of ${topic}-${partition} that only ${others} are permanently lost.`)
  }
}

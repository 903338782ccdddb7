import type { TopicMetadata, TopicPartition } from '@millrace/client'
import { confirm, type ConfirmOptions, showsEffects } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { note, print, printError, printJson } from '../../output.ts'

type PartitionMetadata = TopicMetadata['partitions'][number]

interface ElectOptions extends ClusterOptions, ConfirmOptions {
  readonly partition?: readonly number[]
  readonly unclean?: boolean
}

/**
 * Elects the preferred leaders of one topic or of all topics. With `unclean`, elects any replica for leaderless
 * partitions.
 */
export async function electLeaders(topic: string | undefined, options: ElectOptions): Promise<void> {
  const { partition: chosen, unclean = false } = options
  if (topic === undefined && (unclean || chosen !== undefined))
    throw new UsageError('No topic was given.', 'Give the topic whose partitions need a leader.')
  await withClient(options, async ({ admin }) => {
    let partitions: readonly TopicPartition[] | undefined
    let losses: readonly string[] = []
    if (topic !== undefined) {
      const known = (await admin.describeTopic(topic)).partitions
      const numbers = chosen ?? known.map(({ partition }) => partition)
      partitions = numbers.map((partition) => ({ topic, partition }))
      if (unclean)
        losses = describeLosses(
          known.filter(({ leader, partition }) => leader < 0 && numbers.includes(partition)),
          topic,
        )
    }
    if (!showsEffects(options)) losses.forEach(note)
    if (!(await confirm(options, { question: 'Elect replicas that are not in sync?', effects: () => losses }))) return
    const elected = await admin.electLeaders(unclean ? 'unclean' : 'preferred', partitions)
    if (options.json === true) for (const result of elected) printJson(result)
    else if (elected.length === 0) printError('No partition needed an election.\n')
    else for (const result of elected) print(`Elected a leader of ${result.topic}-${result.partition}.\n`)
  })
}

function describeLosses(leaderless: readonly PartitionMetadata[], topic: string): readonly string[] {
  return leaderless.flatMap(({ partition, replicas, offlineReplicas }) => {
    if (replicas.length < 2) return []
    const others =
      offlineReplicas.length === 0
        ? 'another replica has'
        : `brokers that are offline have (${offlineReplicas.join(', ')})`
    return `Records of ${topic}-${partition} that only ${others} are permanently lost.`
  })
}

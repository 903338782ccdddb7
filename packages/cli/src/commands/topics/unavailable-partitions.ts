import type { ClusterOptions } from '../../connect.ts'
import { withClient } from '../../connect.ts'
import { printError, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'

/** Lists the leaderless partitions of one topic or of all topics. */
export async function unavailablePartitions(name: string | undefined, options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const topics = name === undefined ? await admin.listTopics() : [await admin.describeTopic(name)]
    const found = topics.flatMap((topic) =>
      topic.partitions
        .filter(({ leader }) => leader < 0)
        .map(({ partition, replicas, offlineReplicas }) => ({
          topic: topic.name,
          partition,
          replicas,
          offlineReplicas,
        })),
    )
    if (options.json === true) for (const entry of found) printJson(entry)
    else if (found.length === 0) printError('Every partition has a leader.\n')
    else
      printTable(
        ['TOPIC', 'PARTITION', 'REPLICAS', 'OFFLINE'],
        found.map((entry) => [entry.topic, entry.partition, entry.replicas.join(','), entry.offlineReplicas.join(',')]),
      )
  })
}

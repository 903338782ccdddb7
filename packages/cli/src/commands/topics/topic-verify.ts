import { pluralize, sizeText, sum } from '@millrace/base'
import type { PartitionVerification, VerificationProgress } from '@millrace/client'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { print, printJson } from '../../output.ts'
import { StatusLine } from '../../status-line.ts'

interface VerifyOptions extends ClusterOptions {
  readonly partition?: readonly number[]
}

const ADVICE: Readonly<Partial<Record<PartitionVerification['status'], string>>> = {
  damaged:
    'Damaged records are not served, and their files are unchanged. Start any broker that is down: the repair is automatic once an intact copy is reachable. If there is none, restore the segment file from a backup, or give the records up with "millrace log repair" or "millrace topic delete-records".',
  different:
    'The replicas that differ have valid checksums, so nothing was changed. Find the wrong one by comparing their segment files, and reassign the partition away from its broker and back.',
  unverified: 'Start or upgrade the brokers whose replicas were not verified, and run this command again.',
}

/** Scrubs and compares the replicas of a topic. The exit code is 1 unless all are intact in the end. */
export async function verifyTopic(topic: string, options: VerifyOptions): Promise<void> {
  const line = new StatusLine({ loggedMs: 10_000 })
  const onProgress = ({ checkedBytes, totalBytes }: VerificationProgress): void =>
    line.show(() => `${sizeText(checkedBytes)} of ${sizeText(totalBytes)} checked`)
  await withClient(options, async ({ admin }) => {
    const results = await admin.integrity.verify(topic, {
      onProgress,
      ...(options.partition && { partitions: options.partition }),
    })
    line.clear()
    const advice = new Set(results.flatMap(({ status }) => ADVICE[status] ?? []))
    if (options.json === true) for (const result of results) printJson(result)
    else print(`${[results.map(describe).join('\n'), ...advice].join('\n\n')}\n`)
    if (advice.size > 0) commandProcess().exitCode = 1
  })
}

function describe({ topic, partition, status, replicas, compared, differences }: PartitionVerification): string {
  const verified = replicas.filter(({ unavailable }) => unavailable === null)
  const read = `${sizeText(sum(verified.map(({ checkedBytes }) => checkedBytes)))} checked on ${pluralize(verified.length, 'replica')}`
  const comparison = compared === null ? 'nothing compared' : `${offsets(compared.from, compared.below)} compared`
  const details = replicas.flatMap(({ broker, unavailable, repairedSegments, rebuiltIndexes, damage }) =>
    [
      ...(unavailable === null ? [] : [`not verified: ${unavailable}`]),
      ...(repairedSegments === 0 ? [] : [`${pluralize(repairedSegments, 'segment')} repaired; check its disk`]),
      ...(rebuiltIndexes === 0 ? [] : [`the indexes of ${pluralize(rebuiltIndexes, 'segment')} rebuilt`]),
      ...damage.map(({ offset, below, reason }) => `damage within ${offsets(offset, below)}: ${reason}`),
    ].map((text) => `Broker ${broker}: ${text}`),
  )
  const different = differences.map(
    ({ from, below, groups }) =>
      `Brokers differ within ${offsets(from, below)}: ${groups.map((group) => group.join(', ')).join(' against ')}`,
  )
  return [`${topic}-${partition}: ${status} (${read}, ${comparison})`, ...details, ...different].join('\n  ')
}

function offsets(from: number, below: number): string {
  return below - from > 1 ? `offsets ${from} to ${below - 1}` : `offset ${from}`
}

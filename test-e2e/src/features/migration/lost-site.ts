import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { Load } from '../../harness/trial/load.ts'
import { Stage } from '../../harness/trial/stage.ts'
import { startClusters } from './clusters.ts'
import { Commands, until } from './commands.ts'
import { readAll } from './contents.ts'
import { PADDING, PARTITIONS, TOPIC } from './programs.ts'

const PREFIX = 'eu.'
const RATE = 500
/** How long the mirroring cluster is paused before the source is lost, so that some records really are lost. */
const BEHIND_MS = 500

interface Printed {
  readonly ends: readonly (number | null)[]
  readonly missing: number | null
  readonly since: string | null
}

interface Acked {
  readonly id: string
  readonly partition: number
  readonly offset: number
  readonly atMs: number
}

/**
 * Destroys a Millrace cluster under load while a second cluster mirrors it. Checks that promoting the mirror reports
 * exactly which records were lost.
 */
export async function loseSite(
  { seconds, nodes }: { readonly seconds: number; readonly nodes: number },
  say: (text: string) => void,
): Promise<boolean> {
  await using clusters = await startClusters({ sourceNodes: nodes, targetNodes: nodes })
  const { source: first, target: second, from } = clusters
  const commands = new Commands({ source: first, target: second, from, kills: null, say })
  let lostMs = 0
  const acked = await writeDuring(first, async () => {
    await commands.repeat('migrate', 'start', '--prefix', PREFIX)
    await until('the copy is in step', async () =>
      (await commands.run('migrate', 'status', '--json')).stdout.includes('in step'),
    )
    await sleep(seconds * 1_000)
    await Promise.all(second.nodes.map((node) => node.kill('SIGSTOP')))
    await sleep(BEHIND_MS)
    lostMs = Date.now()
    await Promise.all(first.nodes.map((node) => node.kill('SIGKILL')))
    await Promise.all(second.nodes.map((node) => node.kill('SIGCONT')))
  })
  const { code, stdout } = await commands.run('migrate', 'promote', '--source-is-lost', '--yes', '--json')
  if (code !== 0) throw new Error(`the promotion exited with code ${code}`)
  await using client = createClient({ bootstrap: second.bootstrap })
  const { logs } = await readAll(client, PREFIX + TOPIC)
  await client.producer().send({ topic: PREFIX + TOPIC, value: 'life goes on' })
  say(
    `the first site was lost at ${new Date(lostMs).toISOString()}, and the second took a record ${(Date.now() - lostMs) / 1_000} s later`,
  )
  say(`the command printed: ${stdout.trim()}`)
  const lost = acked.filter(({ id, partition, offset }) => logs[partition]?.[offset] !== id)
  const oldest = lost[0] === undefined ? '' : `, the oldest of them at ${new Date(lost[0].atMs).toISOString()}`
  say(`${acked.length} records were acknowledged; ${lost.length} are lost${oldest}`)
  const problems = findProblems(JSON.parse(stdout) as Printed, lost, logs)
  for (const problem of problems) say(`WRONG ${problem}`)
  if (problems.length === 0) say('exactly the records from the printed offsets on are lost')
  return problems.length === 0
}

function findProblems({ ends, missing, since }: Printed, lost: readonly Acked[], logs: readonly string[][]): string[] {
  if (missing === null || since === null) return ['the command does not know the loss']
  const real = Array.from({ length: PARTITIONS }, (_, partition) => logs[partition]?.length ?? 0)
  const hidden = lost.filter(({ partition, offset }) => offset < (ends[partition] ?? 0))
  const older = lost.filter(({ atMs }) => atMs < Date.parse(since))
  return [
    ...(real.join() === ends.join() ? [] : [`the partitions end at ${real.join()}`]),
    ...(hidden.length === 0 ? [] : [`${hidden.length} records below the printed offsets are lost`]),
    ...(older.length <= missing ? [] : [`${older.length} records from before the printed time are lost`]),
  ]
}

/** Writes to a new topic while `work` runs, and returns the records in acknowledgement order. */
async function writeDuring({ bootstrap }: Cluster, work: () => Promise<void>): Promise<readonly Acked[]> {
  await using stage = new Stage()
  const client = stage.connect({ bootstrap })
  await client.admin.createTopic({ name: TOPIC, partitions: PARTITIONS })
  const producer = client.producer()
  const acked: Acked[] = []
  void new Load(stage, { rate: RATE }, async (number) => {
    const [id, partition] = [`order-${number}`, number % PARTITIONS]
    const { offset } = await producer.send({ topic: TOPIC, partition, value: `${id} ${PADDING}` })
    acked.push({ id, partition, offset, atMs: Date.now() })
  })
  await work()
  return acked
}

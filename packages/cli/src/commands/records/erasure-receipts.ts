import { setTimeout } from 'node:timers/promises'
import { isoTime, listText, pluralize, sizeText } from '@millrace/base'
import type { Client, ErasureStatus } from '@millrace/client'
import type { StateErasurePlan } from '@millrace/streams'
import type { ClusterOptions } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { displayName, note, print, printJson } from '../../output.ts'
import { StatusLine } from '../../status-line.ts'

export interface StatusFlags extends ClusterOptions {
  readonly status?: true | readonly string[]
}

export const PROGRESS = { loggedMs: 10_000 }
const POLL_MS = 300

export async function showStatus(client: Client, flags: StatusFlags): Promise<void> {
  const { status = true } = flags
  const erasures = await (status === true ? client.admin.describeErasures() : describe(client, status))
  if (erasures.length === 0) note('The cluster remembers no erasure.')
  printAll(erasures, flags)
}

export async function describe({ admin }: Client, ids: readonly string[]): Promise<readonly ErasureStatus[]> {
  const erasures = await admin.describeErasures({ ids })
  const unknown = ids.find((id) => !erasures.some((erasure) => erasure.id === id))
  if (unknown === undefined) return erasures
  throw new UsageError(`Erasure ${displayName(unknown)} is unknown.`, 'List the erasures: millrace erase --status')
}

export async function awaitReceipts({ admin }: Client, ids: readonly string[]): Promise<readonly ErasureStatus[]> {
  const line = new StatusLine(PROGRESS)
  const told = new Set<string>()
  for (let before: readonly string[] = []; ; await setTimeout(POLL_MS)) {
    const erasures = await admin.describeErasures({ ids })
    const waiting = erasures.filter(({ finishedAt }) => finishedAt === null)
    if (waiting.length === 0 && erasures.length === ids.length) {
      line.clear()
      return erasures
    }
    // A problem that is gone at the next poll needs nobody's attention.
    const problems = waiting.flatMap(problemsOf)
    for (const problem of problems.filter((text) => before.includes(text) && !told.has(text))) {
      told.add(problem)
      line.clear()
      note(problem)
    }
    before = problems
    const [first] = waiting
    if (first !== undefined)
      line.show(() => `${first.topic}: ${progressOf(first)} (${waiting.length} of ${ids.length} left)`)
  }
}

export function printAll(erasures: readonly ErasureStatus[], { json }: StatusFlags): void {
  for (const erasure of erasures) {
    const { id, topic, keys, prefixes, requestedAt, finishedAt } = erasure
    const what = listText([
      ...(keys > 0 ? [pluralize(keys, 'key')] : []),
      ...(prefixes > 0 ? [pluralize(prefixes, 'prefix', 'prefixes')] : []),
    ])
    const lines =
      finishedAt === null ? [`Not finished: ${progressOf(erasure)}.`, ...problemsOf(erasure)] : receiptOf(erasure)
    if (json === true) printJson(erasure)
    else
      print(`Erasure ${id} of ${what} in topic ${topic}, requested ${isoTime(requestedAt)}\n  ${lines.join('\n  ')}\n`)
  }
}

function receiptOf({ finishedAt, cleanBrokers, backupsExpireAt }: ErasureStatus): string[] {
  const disks = `the disks of ${cleanBrokers.length === 1 ? 'broker' : 'brokers'} ${listText(cleanBrokers)}`
  const finished = `Finished ${isoTime(finishedAt ?? 0)}`
  if (backupsExpireAt === null) return [`${finished}: ${disks} are clean, and no restore point has the records.`]
  return [
    `${finished}: ${disks}, the tiered segments and all later restore points are clean.`,
    `Earlier restore points are due to expire ${isoTime(backupsExpireAt)}. A restore leaves the records out.`,
  ]
}

function progressOf({ stage, pendingBrokers, pendingTiers, checkedBytes, totalBytes }: ErasureStatus): string {
  if (stage === 'tiers') return `rewriting the tiered segments of ${pluralize(pendingTiers, 'partition')}`
  if (stage !== 'logs') return 'waiting for the next restore point'
  const brokers = `${pendingBrokers.length === 1 ? 'broker' : 'brokers'} ${listText(pendingBrokers)}`
  return `waiting for ${brokers}, ${sizeText(checkedBytes)} of ${sizeText(totalBytes)} checked`
}

function problemsOf({ problems }: ErasureStatus): string[] {
  return problems.map(({ broker, message }) => `Broker ${broker}: ${displayName(message)}`)
}

/** Prints the receipt of an application whose `workers` have purged their files after the `receipts` of its topics. */
export function printApplication(
  plan: StateErasurePlan,
  { workers, receipts }: { readonly workers: number; readonly receipts: readonly ErasureStatus[] },
  { json }: StatusFlags,
): void {
  const { application, steps, outputs, uncovered, droppedTopics } = plan
  const finishedAt = Date.now()
  if (json === true) return printJson({ application, finishedAt, steps, outputs, workers, uncovered, droppedTopics })
  const lines = [
    `Finished ${isoTime(finishedAt)}: the files and snapshots of ${pluralize(workers, 'running worker')} are clean. A stopped worker cleans its files when it starts.`,
    ...coverageOf(plan),
  ]
  const hasUncovered = uncovered.steps.length + uncovered.topics.length > 0
  if (hasUncovered && receipts.some(({ backupsExpireAt }) => backupsExpireAt !== null))
    lines.push(
      `In an earlier restore point, what is not covered still has the erased rows in its totals and joins. If you restore one, run millrace streams reset ${application}, and empty the outputs.`,
    )
  print(`Erasure in the streams application ${application}\n  ${lines.join('\n  ')}\n`)
}

export function coverageOf({ application, steps, uncovered, droppedTopics }: StateErasurePlan): string[] {
  const others = [...uncovered.steps.map((step) => `step ${step}`), ...uncovered.topics.map((name) => `topic ${name}`)]
  return [
    `Covered in ${application}: ${listText(steps.map((step) => `step ${step}`)) || 'no stateful step'}.`,
    ...(others.length === 0
      ? []
      : [
          `Not covered, because they may have other keys: ${listText(others)}. If they have these keys, add --step or --topic.`,
        ]),
    ...droppedTopics.map((topic) => `Not covered: topic ${topic}, which a dropped step has left. Delete it.`),
  ]
}

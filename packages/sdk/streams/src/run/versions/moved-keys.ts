import type { Client } from '@millrace/client'
import type { Description } from '../../graph/describe.ts'
import { type Incompatibility, renaming } from '../../graph/incompatibilities.ts'
import { Lineage } from '../../graph/lineage.ts'
import { latin1 } from '../../task/keys.ts'
import { unsortedTopics } from '../../task/sorted-keys.ts'
import { findTopics } from '../topics.ts'

/**
 * Finds the steps that would lose their state because a new join moves their keys to other partitions. If a key is an
 * object, its fields are normally sorted before its partition is chosen. Joining a repartition topic with an input
 * topic turns that sorting off.
 *
 * The key format does not show whether keys are objects, so this samples the first keys of each changelog.
 */
export async function findMovedKeys(
  client: Client,
  before: Description,
  after: Description,
): Promise<Incompatibility[]> {
  const [old, next] = [new Lineage(before), new Lineage(after)]
  const kept = unsortedTopics(before)
  const moved = (after.unsortedTopics ?? []).filter((topic) => old.repartitions.has(topic) && !kept.includes(topic))
  const refusals: Incompatibility[] = []
  for (const [name, step] of next.steps) {
    const topics = next.sourceTopics(step).flat()
    const formats = topics.filter((topic) => moved.includes(topic)).map((topic) => after.keyFormats?.[topic])
    const object = formats.includes('custom') ? /^/ : formats.includes('json') ? /^(\[.*)?\{/ : null
    const changelogs = step.stores.map((store) => `${after.application}-${store}-changelog`)
    if (object === null || !old.steps.has(name) || !(await hasKey(client, changelogs, object))) continue
    refusals.push({
      step: name,
      why: `${name} loses its state: it is joined with an input topic now, which can move object keys to other partitions`,
      fix: `Repartition the other side of the join, a table with changes().repartition(name).toTable(name). Or ${renaming(next, name)}`,
    })
  }
  return refusals
}

async function hasKey(client: Client, topics: readonly string[], pattern: RegExp): Promise<boolean> {
  for (const { name: topic } of await findTopics(client, topics))
    for await (const records of client.consumer({ assign: [{ topic }], until: 'end' }).batches()) {
      if (records.some(({ key }) => key !== null && pattern.test(latin1(key)))) return true
      break
    }
  return false
}

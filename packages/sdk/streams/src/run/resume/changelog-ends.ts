// A backup can lack the records of a changelog, and an undeleted changelog can lack its last ones. The topic keeps its
// ID in both cases. Each commit therefore records how long the changelogs are at least.
import { MillraceError, namedCommand } from '@millrace/base'
import { changelogTopic, readsTopic, topologyTopic } from '../../graph/topology.ts'
import type { StoreChange } from '../../task/store.ts'
import type { TaskScope } from '../input/logs.ts'
import type { StatePosition } from '../state/state.ts'
import { storeIds } from './changelog-start-offsets.ts'
import { type ChangelogEnds, readCommitMetadata, wasSetManually } from './offset-metadata.ts'
import type { RunSettings } from '../options.ts'
import type { Progress } from './progress.ts'
import type { ResumeFacts } from './resume.ts'

/** Returns a function that computes the `ChangelogEnds` of a commit from the state before it. */
export function changelogEnds(
  { topology, subTopology, settings }: TaskScope & { readonly settings: Pick<RunSettings, 'guarantee'> },
  { topicIds }: Progress,
): (position: StatePosition, changes: readonly StoreChange[]) => ChangelogEnds | undefined {
  const ids = [...storeIds(subTopology)]
  const topologyId = topicIds[topologyTopic(topology.name)]
  const written = new Set<string>()
  return (position, changes) => {
    if (ids.length === 0 || topologyId === undefined) return undefined
    const ends = { ...position.changelogs }
    for (const { store } of changes) ends[store] = (ends[store] ?? 0) + 1
    for (const [store] of settings.guarantee === 'exactlyOnce' ? ids : []) {
      if (ends[store] === position.changelogs[store]) continue
      // The marker of the previous transaction lies between the position and the new records.
      if (written.has(store)) ends[store] = (ends[store] ?? 0) + 1
      written.add(store)
    }
    return { topologyId, offsets: Object.fromEntries(ids.map(([store, id]) => [id, ends[store] ?? 0])) }
  }
}

/** Throws if a changelog is shorter than it was at the task's last commit. */
export function checkChangelogEnds(facts: ResumeFacts, { added = [] }: Progress): void {
  const { topology, subTopology, partition, logs } = facts
  const [ids, stored] = [storeIds(subTopology), topologyTopic(topology.name)]
  const own = facts.committed.filter(
    (commit) => commit.partition === partition && readsTopic(subTopology, commit.topic),
  )
  for (const { ends } of own.filter((commit) => !wasSetManually(commit)).map(readCommitMetadata)) {
    if (ends === undefined || ends.topologyId !== facts.ids.get(stored)) continue
    for (const store of subTopology.stores.filter(({ name }) => !added.includes(name))) {
      const topic = changelogTopic(topology.name, store)
      const [end = 0, latest = 0] = [ends.offsets[ids.get(store.name) ?? ''], logs.get(topic)?.latest]
      if (latest >= end) continue
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The changelog ${topic} has lost state: its partition ${partition} ends at offset ${latest}, but had reached offset ${end} at the task's last commit.`,
        {
          fix: `Restore it from a backup that has its records. To start its step without state, rename the step and add the old name to dropState. To continue with the incomplete state, stop all workers and run "${namedCommand('group reset-offsets', topology.name, '--all-topics --to-current')}".`,
        },
      )
    }
  }
}

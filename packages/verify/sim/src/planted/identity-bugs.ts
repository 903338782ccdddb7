import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs that confuse two topics, nodes or clusters, or execute a request twice. */
export const IDENTITY_BUGS: readonly PlantedBug[] = [
  rare(
    'busy-topics',
    bug('a log is created before the one of a deleted topic has left its folder', [
      'cluster/broker/src/directories/log-directories.ts',
      'done(log === null ? null : { directory, log })\n          ended()',
      'ended()\n          done(log === null ? null : { directory, log })',
    ]),
  ),
  rare(
    'busy-topics',
    bug('a request that the next controller may carry out is sent to it again', [
      'cluster/controller/src/proposals.ts',
      'callback(null, changes ? index : NOT_APPLIED)',
      'callback(null, changes ? NOT_APPLIED : index)',
    ]),
  ),
  rare(
    'operations',
    bug('a node with an empty disk creates a second cluster', [
      'cluster/controller/src/quorum/bootstrap.ts',
      'config.isNew === true ? 1 : 2',
      '1',
    ]),
  ),
  rare(
    'operations',
    bug('a node forgets its metadata log when another folder is named first', [
      'node/server/src/metadata-log.ts',
      'if ((await hasMetadataLog(disk, metadataDir)) ?? true) return metadataDir',
      'return metadataDir',
    ]),
  ),
  rare(
    'operations',
    bug('a second process with a used id takes the vote', [
      'cluster/controller/src/quorum/node-ids.ts',
      'if (holder === null || holder.address === null || isSameNode(hello, holder)) return null',
      'if (holder !== undefined) return null',
    ]),
  ),
  rare(
    'operations',
    bug('the addresses in the file are ignored when the log has others', [
      'cluster/controller/src/quorum/address-book.ts',
      'this.#config = config',
      'this.#config = { ...config, get voters() { return log.controllers().length > 0 ? [] : config.voters } }',
    ]),
  ),
  bug('the leader does not record the addresses of the controllers', [
    'cluster/controller/src/quorum/voter-changes.ts',
    'this.#replacement(status) ?? this.#move(status)',
    'this.#replacement(status)',
  ]),
  bug('the topics of coordinators get more partitions', [
    'cluster/metadata/src/topics/topics.ts',
    'checkMayGrow(name)\n',
    '',
  ]),
  rare(
    'busy-topics',
    bug('a topic gets the offsets that were committed for an earlier one of its name', [
      'cluster/groups/src/offsets/group-offsets.ts',
      'return id === ZERO_UUID || id === (topics.byName(name)?.id ?? id)',
      'return id === ZERO_UUID || id === (topics.byName(name)?.id ?? id) || id.length > 0',
    ]),
  ),
]

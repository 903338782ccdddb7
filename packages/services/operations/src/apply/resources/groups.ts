import type { Admin, ConfigChanges } from '@millrace/client'
import { GROUP_KEYS } from '@millrace/settings'
import { LONG_TIMEOUT } from '../../cluster-view.ts'
import { hasPrefix } from '../file/names.ts'
import type { Operation, Resource } from '../resource.ts'
import { hasCode, Unavailable } from '../target.ts'
import {
  type ConfigsByName,
  diffSettings,
  exportSettings,
  overrides,
  readConfigs,
  sortByName,
  toChanges,
} from './configs.ts'

const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const ACCEPTS_DEAD_LETTERS = 'errors.deadletterqueue.group.enable'

export const groups: Resource<ConfigsByName> = {
  kind: 'groups',

  read: ({ admin }, file) => readGroups(admin, file.owns, file.groups.declared.keys()),

  plan(existing, { file, add, found, foundFields, problems }) {
    for (const [name, { at, configs }] of file.groups.declared) {
      const current = overrides(existing.get(name))
      foundFields(name, { existing: current.keys(), listed: configs })
      const fields = diffSettings(GROUP_KEYS, current, configs, problems)
      const topic = file.topics.declared.get(configs.get(DEAD_LETTER_TOPIC)?.value ?? '')
      if (fields.length > 0)
        add({
          name,
          at,
          action: 'update',
          phase: 'configure groups',
          fields,
          operation: topic?.configs?.get(ACCEPTS_DEAD_LETTERS)?.value === 'true' ? CONFIGURE_AFTER_TOPIC : CONFIGURE,
          item: { type: 'group', name, changes: toChanges(fields) },
          settings: configs,
        })
    }
    for (const [name, entries] of existing) if (overrides(entries).size > 0) found(name)
  },

  async export({ admin }, { prefixes }) {
    const configured = sortByName(await readGroups(admin, prefixes, [])).filter(
      ([, entries]) => overrides(entries).size > 0,
    )
    return Object.fromEntries(
      configured.map(([name, entries]) => [name, { configs: exportSettings(GROUP_KEYS, overrides(entries)) }]),
    )
  },
}

async function readGroups(admin: Admin, prefixes: readonly string[], named: Iterable<string>): Promise<ConfigsByName> {
  const listed = prefixes.length === 0 ? [] : await listGroups(admin)
  const names = new Set([...named, ...listed.filter((name) => hasPrefix(prefixes, name))])
  return readConfigs(admin, 'group', names).catch((error: unknown) => {
    throw hasCode(error, 'INVALID_REQUEST') ? new Unavailable('the cluster has no group settings') : error
  })
}

/** Lists the groups that have settings. Brokers before Kafka 4.1 can list only the groups with members or offsets. */
async function listGroups(admin: Admin): Promise<readonly string[]> {
  try {
    return (await admin.configs.resources(['group'])).map(({ name }) => name)
  } catch (error) {
    if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
    return (await admin.groups.list()).map(({ groupId }) => groupId)
  }
}

const CONFIGURE: Operation<ConfigChanges> = {
  batchSize: 200,
  check: ({ admin }, items) => admin.configs.alter(items, { validateOnly: true }),
  run: ({ admin }, items) => admin.configs.alter(items, LONG_TIMEOUT),
}

/**
 * Configures a group whose dead letter topic will be created or enabled by an earlier step. That step has not run at
 * the time of the dry run, so the cluster rejects the dead letter setting. The dry run is then repeated without that
 * setting.
 */
const CONFIGURE_AFTER_TOPIC: Operation<ConfigChanges> = {
  ...CONFIGURE,
  batchSize: 1,
  async check(target, items) {
    await CONFIGURE.check?.(target, items).catch((error: Error) => {
      if (!error.message.includes(ACCEPTS_DEAD_LETTERS)) throw error
      return CONFIGURE.check?.(
        target,
        items.map((item) => ({ ...item, changes: { ...item.changes, [DEAD_LETTER_TOPIC]: null } })),
      )
    })
  },
}

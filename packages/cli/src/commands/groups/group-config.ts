import type { Admin } from '@millrace/client'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { note, print, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { parseChanges, previewChanges, type SettingOptions } from '../../setting-changes.ts'

const LOOKUP_TIMEOUT_MS = 3_000

/** Shows all settings of a group, which need not exist. */
export async function showGroupConfig(name: string, options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const [entries = []] = await admin.configs.describe([{ type: 'group', name }], { documentation: false })
    const settings = entries.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    if (options.json === true)
      for (const { name: key, value, source } of settings) printJson({ group: name, key, value, source })
    else
      printTable(
        ['SETTING', 'VALUE', 'SOURCE'],
        settings.map(({ name: key, value, source }) => [key, value === null || value === '' ? '-' : value, source]),
      )
    await warnIfUnknown(admin, name)
  })
}

/** Changes the given settings of a group atomically. The group need not exist. */
export async function alterGroup(name: string, options: ClusterOptions & SettingOptions): Promise<void> {
  const changes = parseChanges(options)
  if (Object.keys(changes).length === 0)
    throw new UsageError('There is nothing to change.', 'Use --config key=value or --delete-config key.')
  await withClient(options, async ({ admin }) => {
    const preview = await previewChanges(admin, { type: 'group', name }, changes)
    await admin.configs.alter([{ type: 'group', name, changes }])
    if (options.json === true) printJson({ group: name, configs: changes })
    else print(`Changed group ${displayName(name)}.\n${preview}`)
    await warnIfUnknown(admin, name)
  })
}

/**
 * Warns if the group does not exist. The lookup can fail if the coordinator is down or the user lacks the Describe
 * permission. We ignore such failures, because they do not prevent access to the group's settings.
 */
async function warnIfUnknown(admin: Admin, name: string): Promise<void> {
  const [group] = await admin.groups.describe([name], { timeoutMs: LOOKUP_TIMEOUT_MS }).catch(() => [])
  if (group?.state === 'Dead')
    note(
      `There is no group ${displayName(name)} yet. The settings apply when it starts. List the groups: millrace group list.`,
    )
}

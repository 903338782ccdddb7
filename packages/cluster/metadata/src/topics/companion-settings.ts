import { ErrorCode, fixedConfigs, inheritConfigs, inheritingCompanions, type OwnerSettings } from '@millrace/base'
import { type ConfigKey, mirrorSource, type Properties, TOPIC_KEYS, topicConfigValue } from '@millrace/settings'
import type { Altered } from '../configs/config-records.ts'
import type { ClusterImage } from '../image/image.ts'
import { Rejected } from '../outcome.ts'

const MAX_MESSAGE_BYTES = TOPIC_KEYS.get('max.message.bytes') as ConfigKey

/**
 * Enforces the fixed settings of a companion topic, such as a schedule topic. If a request removes a fixed setting, the
 * setting is put back. If it sets a different value, `Rejected` is thrown. A wrong value that is already stored is
 * tolerated, so that it does not block other changes.
 */
export function keepFixedConfigs(topic: string, before: Properties, next: Map<string, string>): void {
  for (const [name, fixed] of Object.entries(fixedConfigs(topic))) {
    const value = next.get(name)
    if (value === before.get(name) || value === fixed) continue
    if (value !== undefined)
      throw new Rejected(
        ErrorCode.INVALID_CONFIG,
        `${name} of ${topic} must be ${fixed}, not "${value}": records would be deleted before their delivery`,
      )
    next.set(name, fixed)
  }
}

/** Extends a request's changes with the settings that companion topics inherit from the changed topics. */
export function addInheritedChanges(image: ClusterImage, broker: Properties, altered: Map<string, Altered>): void {
  const ownerSettings = (own: Properties): OwnerSettings => ({
    maxMessageBytes: Number(topicConfigValue(MAX_MESSAGE_BYTES, own, broker).value),
    minInSync: own.get('min.insync.replicas'),
  })
  for (const { resource: owner, next } of [...altered.values()].filter(({ resource }) => resource.kind === 'topic'))
    for (const name of inheritingCompanions(owner.name)) {
      const resource = { kind: 'topic', name } as const
      const current = altered.get(`topic/${name}`)?.next ?? image.configs(resource)
      // Skip a mirror topic, which gets its settings from its source.
      if (image.topicByName(name) === null || mirrorSource(current) !== null) continue
      const change = { before: ownerSettings(image.configs(owner)), after: ownerSettings(next) }
      altered.set(`topic/${name}`, { resource, next: inheritConfigs(name, current, change) })
    }
}

import { ErrorCode } from '@millrace/base'
import { avoidsLeadership, type ConfigResource, featureLevel } from '@millrace/metadata'
import type {
  AddRaftVoterRequest,
  AlterConfigsRequest,
  AlterConfigsResponse,
  AlterDemotionRequest,
  RemoveRaftVoterRequest,
  UnregisterBrokerRequest,
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
} from '@millrace/protocol'
import { BROKER_KEYS } from '@millrace/settings'
import { type Change, type Describe, diffSettings, type SettingChange } from './types.ts'

type Resource = Pick<AlterConfigsRequest['resources'][number], 'resourceType' | 'resourceName'>

const KINDS: Readonly<Record<number, ConfigResource['kind']>> = { 2: 'topic', 4: 'broker', 32: 'group' }

/** Finds the changes made by AlterConfigs and IncrementalAlterConfigs. */
export const configChanges: Describe<{ readonly resources: readonly Resource[] }, AlterConfigsResponse> = (
  { resources },
  { image },
) => {
  const before = resources.flatMap(({ resourceType, resourceName: name }) => {
    const kind = KINDS[resourceType]
    return kind === undefined ? [] : [{ kind, name, settings: new Map(image.configs({ kind, name })) }]
  })
  return ({ responses }) =>
    before.flatMap(({ kind, name, settings: old }): Change[] => {
      const isDone = responses.some(
        (response) =>
          response.errorCode === ErrorCode.NONE &&
          KINDS[response.resourceType] === kind &&
          response.resourceName === name,
      )
      const settings = isDone ? diffSettings(old, image.configs({ kind, name })).map(redactSecret) : []
      if (settings.length === 0) return []
      const id = kind === 'topic' ? image.topicByName(name)?.id : undefined
      return [{ type: kind, name: name || '<default>', ...(id !== undefined && { id }), action: 'alter', settings }]
    })
}

/**
 * Hides the old and new values of a secret setting. A setting is secret if its type is `password` or its name suggests
 * a secret. The name check covers settings that this release does not know. Topic and group settings are never secret.
 */
function redactSecret(change: SettingChange): SettingChange {
  return isSecret(change.name) ? { name: change.name, from: null, to: null, isHidden: true } : change
}

function isSecret(name: string): boolean {
  return BROKER_KEYS.get(name)?.type === 'password' || /password|secret|jaas|credential|\.key$/i.test(name)
}

export const featureChanges: Describe<UpdateFeaturesRequest, UpdateFeaturesResponse> = (
  { featureUpdates },
  { image },
) => {
  const levelOf = (feature: string): ReadonlyMap<string, string> =>
    new Map([['level', String(featureLevel(image, feature))]])
  const before = featureUpdates.map(({ feature }) => ({ feature, level: levelOf(feature) }))
  return ({ errorCode }) =>
    before.flatMap(({ feature: name, level }): Change[] => {
      const settings = errorCode === ErrorCode.NONE ? diffSettings(level, levelOf(name)) : []
      return settings.length === 0 ? [] : [{ type: 'feature', name, action: 'alter', settings }]
    })
}

interface OnlyError {
  readonly errorCode: number
}

/** Describes the addition or removal of a voter, which only the response can confirm. */
function voterChanges(
  action: 'create' | 'delete',
): Describe<Pick<AddRaftVoterRequest & RemoveRaftVoterRequest, 'voterId'>, OnlyError> {
  return ({ voterId }) =>
    ({ errorCode }) =>
      errorCode === ErrorCode.NONE ? [{ type: 'controller', name: String(voterId), action }] : []
}

export const unregisterChanges: Describe<UnregisterBrokerRequest, OnlyError> = ({ brokerId }, { image }) => {
  const before = image.brokers.get(brokerId)
  return ({ errorCode }) =>
    errorCode !== ErrorCode.NONE || before === undefined || image.brokers.get(brokerId)?.epoch === before.epoch
      ? []
      : [{ type: 'broker', name: String(brokerId), action: 'delete' }]
}
export const addVoterChanges = voterChanges('create')
export const removeVoterChanges = voterChanges('delete')

export const demotionChanges: Describe<AlterDemotionRequest, OnlyError> = ({ brokerIds }, { image }) => {
  const stateOf = (id: number): ReadonlyMap<string, string> => {
    const broker = image.brokers.get(id)
    return new Map([['demotion', (avoidsLeadership(broker) && broker?.demotion?.cause) || 'none']])
  }
  const before = [...new Set(brokerIds)].map((id) => ({ id, state: stateOf(id) }))
  return ({ errorCode }) =>
    before.flatMap(({ id, state }): Change[] => {
      const settings = errorCode === ErrorCode.NONE ? diffSettings(state, stateOf(id)) : []
      return settings.length === 0 ? [] : [{ type: 'broker', name: String(id), action: 'alter', settings }]
    })
}

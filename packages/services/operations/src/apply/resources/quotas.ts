import type { Admin, ClientQuotas, QuotaChange, QuotaEntity } from '@millrace/client'
import { LONG_TIMEOUT } from '../../cluster-view.ts'
import { hasPrefix, quotaName } from '../file/names.ts'
import { locationText } from '../file/problems.ts'
import { QUOTA_KEYS } from '../file/values.ts'
import type { Operation, Resource } from '../resource.ts'
import { diffSettings, sortByName } from './configs.ts'
import { quotaWarnings } from './unmatched.ts'

type State = ReadonlyMap<string, ClientQuotas>

export const quotas: Resource<State> = {
  kind: 'quotas',

  read: ({ admin }) => readQuotas(admin),

  plan(existing, { file, add, found, foundFields, problems, warn }) {
    for (const [name, { at, entity, limits }] of file.quotas.declared) {
      for (const text of quotaWarnings(entity)) warn(`${locationText(at)}: The quota of ${name} ${text}`)
      const current = new Map(
        Object.entries(existing.get(name)?.quotas ?? {}).map(([key, value]) => [key, String(value)]),
      )
      foundFields(name, { existing: current.keys(), listed: limits }, owners(entity))
      const fields = diffSettings(QUOTA_KEYS, current, limits, problems)
      const changes = Object.fromEntries(fields.map(({ name: key, to }) => [key, to === null ? null : Number(to)]))
      if (fields.length > 0)
        add({
          name,
          at,
          action: existing.has(name) ? 'update' : 'create',
          phase: 'set quotas',
          fields,
          operation: ALTER,
          item: { entity, quotas: changes },
          settings: limits,
        })
    }
    for (const [name, { entity }] of existing) found(name, owners(entity))
  },

  async export({ admin }, { prefixes }) {
    return [...(await readQuotas(admin)).values()]
      .filter(({ entity }) => owners(entity).some((owner) => hasPrefix(prefixes, owner)))
      .map((quota) => ({
        ...Object.fromEntries(sortByName(Object.entries(quota.entity))),
        limits: Object.fromEntries(sortByName(Object.entries(quota.quotas))),
      }))
  },
}

async function readQuotas(admin: Admin): Promise<State> {
  return new Map(sortByName((await admin.quotas.list()).map((quota) => [quotaName(quota.entity), quota] as const)))
}

function owners({ user, clientId }: QuotaEntity): readonly string[] {
  return [user ?? '', clientId ?? '']
}

const ALTER: Operation<QuotaChange> = {
  batchSize: 200,
  check: ({ admin }, items) => admin.quotas.alter(items, { validateOnly: true }),
  run: ({ admin }, items) => admin.quotas.alter(items, LONG_TIMEOUT),
}

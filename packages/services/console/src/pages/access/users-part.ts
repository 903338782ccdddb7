import { countText, html, type Markup } from '@millrace/base'
import type { ClientQuotas } from '@millrace/client'
import { toUser } from '@millrace/operations'
import { quotaText } from '../clients/quotas.ts'
import { isKnown } from '../read-result.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import { column, dataTable, emptySection, rowHeader } from '../tables.ts'
import type { AccessState } from './access-reading.ts'

const MAX_ROWS = 50

/** The SCRAM users and their quotas. */
export function usersPart({ users, quotas }: AccessState, { query: { user = '', change } }: PageRequest): Markup {
  if (!isKnown(users)) return emptySection('Users', users.why)
  const wanted = change === 'add' ? '' : user
  const found = users.filter((entry) => entry.user.includes(wanted)).toSorted((a, b) => (a.user < b.user ? -1 : 1))
  const add = html`<p class="foot">To add one: <code>millrace user add NAME</code></p>`
  if (found.length === 0)
    return html`<h2>Users</h2>
      <p class="foot">${users.length === 0 ? 'The cluster has no SCRAM users.' : 'No SCRAM user matches this name.'}</p>
      ${add}`
  const note = found.length > MAX_ROWS ? `${MAX_ROWS} of ${countText(found.length)}` : countText(found.length)
  const userUrl = (name: string): string => buildUrl(['access'], { user: toUser(`User:${name}`) })
  const table = dataTable({ caption: 'SCRAM users', note }, found.slice(0, MAX_ROWS), [
    rowHeader('User', ({ user: name }) => html`<a href="${userUrl(name)}">${name}</a>`),
    column('Mechanisms', ({ credentials }) => credentials.map(({ mechanism }) => mechanism).join(', '), 'wide'),
    column('Quota', ({ user: name }) => {
      const text = isKnown(quotas) ? formatUserQuota(quotas, name) : 'unknown'
      return html`<a href="${buildUrl(['clients'], { change: 'quota', user: name })}">${text}</a>`
    }),
  ])
  return html`${table} ${add}`
}

/** The user's own quota, or the default quota. */
function formatUserQuota(quotas: readonly ClientQuotas[], user: string): string {
  const of = (name: string | null): ClientQuotas | undefined =>
    quotas.find(({ entity }) => entity.user === name && entity.clientId === undefined && entity.ip === undefined)
  const own = of(user) ?? of(null)
  return own === undefined ? 'no limit' : quotaText(own.quotas)
}

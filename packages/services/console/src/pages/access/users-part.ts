import { countText, html, type Markup } from '@millrace/base'
import type { ClientQuotas } from '@millrace/client'
import { quotaText } from '../clients/quotas.ts'
import { isKnown } from '../read-result.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import type { AccessState } from './access-reading.ts'
import { typedUser } from './acls.ts'

const MAX_ROWS = 50

/** The SCRAM users and their quotas. */
export function usersPart({ users, quotas }: AccessState, { query: { user = '', change } }: PageRequest): Markup {
  if (!isKnown(users))
    return html`<h2>Users</h2>
      <p class="foot">${users.why}</p>`
  const wanted = change === 'add' ? '' : user
  const found = users.filter((entry) => entry.user.includes(wanted)).toSorted((a, b) => (a.user < b.user ? -1 : 1))
  const add = html`<p class="foot">To add one: <code>millrace user add NAME</code></p>`
  if (found.length === 0)
    return html`<h2>Users</h2>
      <p class="foot">${users.length === 0 ? 'The cluster has no SCRAM users.' : 'No SCRAM user matches this name.'}</p>
      ${add}`
  return html`<table>
      <caption>
        SCRAM users
        <small
          >${found.length > MAX_ROWS ? `${MAX_ROWS} of ${countText(found.length)}` : countText(found.length)}</small
        >
      </caption>
      <thead>
        <tr>
          <th>User</th>
          <th class="wide">Mechanisms</th>
          <th>Quota</th>
        </tr>
      </thead>
      <tbody>
        ${found.slice(0, MAX_ROWS).map(
          ({ user: name, credentials }) =>
            html`<tr>
              <th scope="row"><a href="${buildUrl(['access'], { user: typedUser(`User:${name}`) })}">${name}</a></th>
              <td class="wide">${credentials.map(({ mechanism }) => mechanism).join(', ')}</td>
              <td>
                <a href="${buildUrl(['clients'], { change: 'quota', user: name })}"
                  >${isKnown(quotas) ? formatUserQuota(quotas, name) : 'unknown'}</a
                >
              </td>
            </tr>`,
        )}
      </tbody>
    </table>
    ${add}`
}

/** The user's own quota, or the default quota. */
function formatUserQuota(quotas: readonly ClientQuotas[], user: string): string {
  const of = (name: string | null): ClientQuotas | undefined =>
    quotas.find(({ entity }) => entity.user === name && entity.clientId === undefined && entity.ip === undefined)
  const own = of(user) ?? of(null)
  return own === undefined ? 'no limit' : quotaText(own.quotas)
}

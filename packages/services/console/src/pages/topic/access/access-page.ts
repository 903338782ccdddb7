import { countText, html, type Markup } from '@millrace/base'
import type { Acl } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { listAcls } from '@millrace/http-auth'
import { ACL_COLUMNS, hostText } from '../../access/access-page.ts'
import { groupAcls, resourceText } from '../../access/acls.ts'
import { isKnown, tryRead } from '../../read-result.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../../page.ts'
import { column, dataTable } from '../../tables.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'

const MAX_ROWS = 200

/** The ACLs of a topic. */
export const topicAccessPage: Page = { path: '/topics/:topic/access', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await resolveTopic(request)
  const acls = await readTopicAcls(request, topic)
  return topicView(topic, request, {
    tab: 'access',
    main: typeof acls === 'string' ? html`<p class="none">${acls}</p>` : renderTable(topic, acls),
    data: typeof acls === 'string' ? { topic: topic.name, reason: acls } : { topic: topic.name, rules: acls },
  })
}

/** Returns the ACLs that apply to the topic, or a message that explains why they cannot be listed. */
async function readTopicAcls({ visitor }: PageRequest, { name }: TopicState): Promise<readonly Acl[] | string> {
  const filter = { resourceType: 'topic', resourceName: name, patternType: 'match' } as const
  const acls = await tryRead(listAcls(visitor.client.admin, filter), 'ACLs')
  return isKnown(acls) ? acls : acls.why
}

function renderTable({ name }: TopicState, acls: readonly Acl[]): Markup {
  const add = buildUrl(['access'], { change: 'add', type: 'topic', name, 'op-read': 1 })
  const link = html`<a href="${add}">Create ACL…</a>`
  if (acls.length === 0)
    return html`<p class="none">
        No ACL matches this topic, so only super users have access, or everyone with allow.everyone.if.no.acl.found.
      </p>
      <p class="foot">${link}</p>`
  const groups = groupAcls(acls)
  const table = dataTable({ caption: `ACLs of ${name}` }, groups.slice(0, MAX_ROWS), [
    ...ACL_COLUMNS,
    column('Host', hostText, 'wide'),
    column('Resource', resourceText, 'wide'),
  ])
  return html`${table}
    ${groups.length > MAX_ROWS && html`<p class="foot">These are ${countText(MAX_ROWS)} of ${countText(groups.length)}.</p>`}
    <p class="foot">All other users are denied, except super users. ${link}</p>`
}

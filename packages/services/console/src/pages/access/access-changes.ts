import { checkAcls } from '@millrace/operations'
import { type Change, type ChangeRequest, buildUrl, PageError } from '../page.ts'
import { decodeAcl } from './acl-panels.ts'
import { expandAcls, type AclGroup, aclText, userText } from './acls.ts'

const addAcl: Change = {
  path: '/access/add',
  make: async (request) => {
    const acl = toAclGroup(request)
    const { admin } = request.visitor.client
    await checkAcls(admin, expandAcls(acl))
    await admin.acls.create(expandAcls(acl))
    return { message: `The ACL was added: ${aclText(acl)}.`, to: pageUrl(acl) }
  },
}

const removeAcl: Change = {
  path: '/access/remove',
  make: async (request) => {
    const acl = toAclGroup(request)
    const removed = (await request.visitor.client.admin.acls.delete(expandAcls(acl))).flat()
    if (removed.length === 0) throw new PageError(409, 'This ACL no longer exists.', 'Nothing was changed.')
    return { message: `The ACL was removed: ${aclText(acl)}.`, to: pageUrl(acl) }
  },
}

/** The changes that users can make to ACLs. */
export const ACCESS_CHANGES: readonly Change[] = [addAcl, removeAcl]

function toAclGroup({ form }: ChangeRequest): AclGroup {
  const acl = decodeAcl(form['rule'])
  if (acl === null) throw new PageError(400, 'The form has no ACL.', 'Reload the ACLs page.')
  return acl
}

function pageUrl({ principal }: AclGroup): string {
  return buildUrl(['access'], { user: principal === 'User:*' ? null : userText(principal) })
}

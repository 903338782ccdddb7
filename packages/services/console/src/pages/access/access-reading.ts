import type { Acl, ClientQuotas, ScramUser } from '@millrace/client'
import { listAcls } from '@millrace/http-auth'
import type { Visitor } from '../../visitors/visitor.ts'
import { type ReadResult, tryRead } from '../read-result.ts'

export interface AccessState {
  readonly rules: ReadResult<Acl>
  readonly users: ReadResult<ScramUser>
  readonly quotas: ReadResult<ClientQuotas>
}

export async function readAccess({ client: { admin } }: Visitor): Promise<AccessState> {
  const [rules, users, quotas] = await Promise.all([
    tryRead(listAcls(admin)),
    tryRead(admin.scram.list()),
    tryRead(admin.quotas.list()),
  ])
  return { rules, users, quotas }
}

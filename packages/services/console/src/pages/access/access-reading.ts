import type { Acl, ClientQuotas, ScramUser } from '@millrace/client'
import { listAcls } from '@millrace/http-auth'
import type { Visitor } from '../../visitors/visitor.ts'
import { type Known, known } from '../known.ts'

export interface AccessState {
  readonly rules: Known<Acl>
  /** Those who log in with SCRAM. */
  readonly users: Known<ScramUser>
  readonly quotas: Known<ClientQuotas>
}

export async function readAccess({ client: { admin } }: Visitor): Promise<AccessState> {
  const [rules, users, quotas] = await Promise.all([
    known(listAcls(admin)),
    known(admin.scram.list()),
    known(admin.quotas.list()),
  ])
  return { rules, users, quotas }
}

import { array, int16, int32, int8, message, nullableString, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Creates ACLs, which allow or deny an operation (KIP-140). Version 2 is flexible, 3 supports resources of type user
 * (KIP-373).
 */
export const CreateAclsRequest = message({
  key: 30,
  name: 'CreateAclsRequest',
  versions: [1, 3],
  flexible: 2,
  fields: {
    creations: array(
      struct({
        resourceType: int8,
        resourceName: string,
        resourcePatternType: int8,
        principal: string,
        host: string,
        operation: int8,
        permissionType: int8,
      }),
    ),
  },
})
export type CreateAclsRequest = TypeOf<typeof CreateAclsRequest>

/** The response to {@link CreateAclsRequest}, in the same version. */
export const CreateAclsResponse = message({
  key: 30,
  name: 'CreateAclsResponse',
  versions: [1, 3],
  flexible: 2,
  fields: {
    throttleTimeMs: int32,
    results: array(struct({ errorCode: int16, errorMessage: nullableString })),
  },
})
export type CreateAclsResponse = TypeOf<typeof CreateAclsResponse>

/** The API of {@link CreateAclsRequest} and {@link CreateAclsResponse}. */
export const CreateAclsApi = api(CreateAclsRequest, CreateAclsResponse)

/**
 * The maximum length of the id of a group, member, instance, protocol or rack, in characters. A string in a record has at most 32,767
 * bytes, a character takes up to three, and a member id is longer than the instance id it starts with.
 */
export const MAX_ID_LENGTH = 10_000

/** Whether a record can hold all of these ids. */
export function idsFitRecord(...ids: readonly (string | null)[]): boolean {
  return ids.every((id) => id === null || id.length <= MAX_ID_LENGTH)
}

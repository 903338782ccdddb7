/**
 * The maximum length of a group, member, instance, protocol or rack id, in characters. A string in a record is limited
 * to 32,767 bytes, and a character takes up to three bytes. The limit also leaves room for the suffix that turns an
 * instance id into a member id.
 */
export const MAX_ID_LENGTH = 10_000

/** Whether a record can hold all of these ids. */
export function idsFitRecord(...ids: readonly (string | null)[]): boolean {
  return ids.every((id) => id === null || id.length <= MAX_ID_LENGTH)
}

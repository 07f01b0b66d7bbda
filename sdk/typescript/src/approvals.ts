// The requests behind the client's methods that list, decide, and revoke requests. The server checks who may do what.

import { asProblem, Invalid } from "./errors.js";
import type { Headers, Server } from "./http.js";
import { checkName, reviewPath } from "./names.js";
import { type Page, type Review, type ReviewBody, toReview } from "./review.js";
import { type RevisionOptions, storedName } from "./revision.js";
import { isOperationStatus, isReview, withList } from "./shapes.js";

export interface Approver {
  /** The signed-in user, which requires the on_behalf permission. null means the token's own user. */
  user: string | null;
  /** The user's roles, in addition to those in the server's configuration. */
  roles?: readonly string[];
  /** The user's tenant. */
  tenant?: string;
}

export interface ListOptions {
  /** Lists only the requests of this kind. */
  kind?: string;
  /** Words that must all occur in a request. */
  search?: string;
  /** The next of the previous page. */
  cursor?: string;
  /** The size of the page, at most 100. The default is 50. */
  limit?: number;
}

export interface DecisionOptions extends Approver {
  /** The reason for the decision. The request's log keeps it, and the requester's error has a denial's reason. */
  why?: string;
}

export interface RevokeOptions extends Omit<Approver, "roles">, RevisionOptions {
  /** The reason, which the requester can read. */
  why: string;
}

export async function listRequests(
  server: Server,
  options: Approver & ListOptions,
  selection: Record<string, string>,
): Promise<Page> {
  const headers = identify(options);
  const { kind, search, cursor, limit = 50 } = options;
  const query = new URLSearchParams({ ...selection, limit: String(limit) });
  if (kind !== undefined) query.set("kind", kind);
  if (search) query.set("search", search);
  if (cursor) query.set("cursor", cursor);
  type PageBody = { approvals: ReviewBody[]; next?: string };
  const shape = withList("approvals");
  const { body } = await server.send<PageBody>(`/v1/approvals?${query}`, undefined, { shape, headers });
  return { reviews: body.approvals.map((request) => toReview(request, server.url)), next: body.next };
}

export async function getRequest(server: Server, id: string, approver: Approver): Promise<Review | undefined> {
  checkName("id", id);
  const headers = identify(approver);
  try {
    const { body } = await server.send<ReviewBody>(reviewPath(id), undefined, { shape: isReview, headers });
    return toReview(body, server.url);
  } catch (error) {
    if (asProblem(error).is("not-found")) return undefined;
    throw error;
  }
}

export async function decide(
  server: Server,
  seen: string,
  approve: boolean,
  options: DecisionOptions,
): Promise<Review> {
  if (typeof seen !== "string") {
    throw new Invalid("seen must be a review's seen, which is set only if the request awaits this user");
  }
  const headers = identify(options);
  const decision = { seen, approve, why: options.why };
  const { body } = await server.send<ReviewBody>("/v1/answers", decision, { shape: isReview, headers });
  return toReview(body, server.url);
}

export async function revoke(server: Server, id: string, options: RevokeOptions): Promise<void> {
  checkName("id", id);
  const headers = identify(options);
  storedName(id, options.revision); // checks the number
  const revocation = { under: { grant: id }, revision: options.revision, reason: options.why };
  await server.send("/v1/revocations", revocation, { shape: isOperationStatus, headers });
}

/** Returns the headers that name the user. */
function identify(approver: Approver | undefined): Headers {
  const { user, roles = [], tenant }: Partial<Approver> = approver ?? {};
  if (user === undefined) throw new Invalid("user is required; pass null to use the token's own user");
  if (!Array.isArray(roles)) throw new Invalid('roles must be an array, such as ["lead"]');
  if (user === null) {
    if (roles.length > 0 || tenant !== undefined) {
      throw new Invalid("roles and tenant require user; without a user, they come from the token");
    }
    return {};
  }
  checkName("user", user);
  const headers: Headers = { "Pawl-Principal": encodeURIComponent(user) };
  if (tenant !== undefined) {
    checkName("tenant", tenant);
    headers["Pawl-Tenant"] = encodeURIComponent(tenant);
  }
  for (const role of roles) checkName("each role", role);
  if (roles.length > 0) headers["Pawl-Scopes"] = roles.map(encodeURIComponent).join(" ");
  return headers;
}

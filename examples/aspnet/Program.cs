// An ASP.NET Core endpoint that credits an order once for each signed grant. docs/guides/other-languages.md explains
// how to run this example, and generate-client.sh generates PawlClient.cs.

using System.Diagnostics;
using System.Globalization;
using Pawl;
using PawlTask = Pawl.Task;
using Task = System.Threading.Tasks.Task;

const string Kind = "credit.create";

var app = WebApplication.Create(args);
Uri Address(string name) => new((app.Configuration[name] ?? throw new($"set {name}")).TrimEnd('/') + "/");
var pawlHttp = new HttpClient { BaseAddress = Address("PAWL_SERVER"), Timeout = TimeSpan.FromSeconds(15) };
pawlHttp.DefaultRequestHeaders.Authorization = new("Bearer", app.Configuration["PAWL_TOKEN"]);
var pawl = new PawlClient(pawlHttp);
// A retry or a redirect could pay twice.
var billing = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false }) { BaseAddress = Address("BILLING_URL") };

// In your application, the user is the signed-in one, and never comes from the request.
app.MapPost("/credits", async (CreditRequest credit) =>
{
    var request = new TaskRequest
    {
        Under = new() { Token = credit.Grant },
        Intent = new() { Kind = Kind, Details = new { order = credit.Order, amount = credit.Amount } },
        Caller = new() { Principal = credit.User },
        Start = false, // Run requests the call permit
    };
    var attempt = Guid.NewGuid().ToString(); // lets a retry get the task if the first response was lost
    PawlTask task;
    try
    {
        task = await Retry(() => pawl.AdmitTaskAsync(request, pawl_Attempt: attempt));
    }
    catch (ApiException<Problem> e) when (e.Result.Operation is { } recorded) // a replay, which runs nothing
    {
        return Describe(recorded);
    }
    catch (ApiException<Problem> e) // an earlier request may have used the grant, so pass on Pawl's advice
    {
        return Results.Problem(e.Result.Detail, statusCode: e.StatusCode);
    }
    return Describe(await Run(task)); // not canceled if the user disconnects
});

await app.StartAsync();
// Take over the operations of instances that have crashed.
using var timer = new PeriodicTimer(TimeSpan.FromSeconds(2));
using var stopping = app.Lifetime.ApplicationStopping.Register(timer.Dispose);
while (await timer.WaitForNextTickAsync())
{
    var recovered = await OrNull(async () => await pawl.RecoverTasksAsync(new() { Kinds = [Kind], Limit = 10 }));
    await Task.WhenAll(recovered?.Tasks.Select(task => OrNull(async () => await Run(task))) ?? []);
}
await app.StopAsync();

async Task<Operation> Run(PawlTask task)
{
    var (id, token) = (task.Operation.Id, task.Task1.Token);
    var outcome = task.Task1.May_have_been_called ? await LookUp(task) : await Perform(task);
    return await Retry(() => pawl.ReportTaskAsync(new() { Token = token, Outcome = outcome }, id));
}

async Task<TaskOutcome> Perform(PawlTask task)
{
    var clock = Stopwatch.StartNew();
    var confirm = () => pawl.ConfirmTaskAsync(new() { Token = task.Task1.Token }, task.Operation.Id);
    var permit = await OrNull(async () => (await Retry(confirm)).Task1);
    if (permit?.Call_within_ms is not { } limit || clock.ElapsedMilliseconds > limit)
        return new() { Status = TaskOutcomeStatus.Not_sent, Reason = "there was no call permit in time" };

    var request = new HttpRequestMessage(HttpMethod.Post, "credits");
    request.Content = JsonContent.Create(task.Task1.Intent.Details);
    request.Headers.Add("Idempotency-Key", task.Operation.Id.ToString());
    var timeLeft = Math.Max(permit.Finish_within_ms - (int)clock.ElapsedMilliseconds, 0);
    using var timeout = new CancellationTokenSource(timeLeft);
    var credit = await OrNull(async () => await ReadCall(await billing.SendAsync(request, timeout.Token)));
    return credit ?? new() { Status = TaskOutcomeStatus.Unknown, Reason = "billing didn't confirm the credit" };
}

// The first call can still arrive, so a missing record never leads to a second call.
async Task<TaskOutcome> LookUp(PawlTask task)
{
    using var timeout = new CancellationTokenSource(task.Task1.Finish_within_ms);
    var path = $"credits/{task.Operation.Id}";
    var credit = await OrNull(async () => await ReadCredit(await billing.GetAsync(path, timeout.Token)));
    var status = task.Task1.Overdue == true ? TaskOutcomeStatus.Needs_reconciliation : TaskOutcomeStatus.Unknown;
    return credit ?? new() { Status = status, Reason = "billing has no successful credit with this key" };
}

static async Task<TaskOutcome?> ReadCall(HttpResponseMessage response)
{
    var status = (int)response.StatusCode;
    if (status is 401 or 429) // only if the provider documents them as not processed
    {
        var unsent = new TaskOutcome { Status = TaskOutcomeStatus.Not_sent, Reason = $"billing returned {status}" };
        if (status == 429)
        {
            unsent.Try_later = true;
            // Headers.RetryAfter would ignore a delay with a fraction, such as 2.0.
            response.Headers.NonValidated.TryGetValues("Retry-After", out var delay);
            if (double.TryParse(delay.ToString(), CultureInfo.InvariantCulture, out var seconds) && seconds > 0)
            {
                unsent.Retry_after_ms = (long)(Math.Min(seconds, 3600) * 1000);
            }
        }
        return unsent;
    }
    return await ReadCredit(response);
}

static async Task<TaskOutcome?> ReadCredit(HttpResponseMessage response)
{
    var credit = await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<Credit>();
    return credit?.Status == "succeeded" ? new() { Status = TaskOutcomeStatus.Succeeded, Result = credit.Id } : null;
}

async Task<T?> OrNull<T>(Func<Task<T?>> call) where T : class
{
    try
    {
        return await call();
    }
    catch (Exception e)
    {
        app.Logger.LogWarning("A call failed with {Error}", e.GetType().Name); // the message can contain details
        return null;
    }
}

// Only for requests to Pawl, which are safe to retry.
static async Task<T> Retry<T>(Func<Task<T>> call)
{
    for (var attempt = 1; ; attempt++)
    {
        try
        {
            return await call();
        }
        catch (Exception e) when (attempt < 10 && e is not ApiException { StatusCode: < 500 and not 429 })
        {
            await Task.Delay(200 * attempt);
        }
    }
}

static IResult Describe(Operation operation) => Results.Json(
    new { operation.Id, Status = operation.Status.ToString().ToLowerInvariant(), operation.Result },
    statusCode: operation.Status switch { StatusName.Succeeded => 200, StatusName.Failed => 402, _ => 202 });

record CreditRequest(string Grant, string User, string Order, string Amount);
record Credit(string Id, string Status);

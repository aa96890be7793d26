// JMS 2.0 through Qpid JMS. Producers and consumers use different nodes.

public class Main {
    public static void main(String[] args) throws InterruptedException {
        Cases cases = new Cases();
        Messages.addTo(cases);
        Queues.addTo(cases);
        Transactions.addTo(cases);
        Retries.addTo(cases);
        Topics.addTo(cases);
        Subscriptions.addTo(cases);
        Selectors.addTo(cases);
        SharedQueues.addTo(cases);
        Groups.addTo(cases);
        cases.runAndExit(args);
    }
}
